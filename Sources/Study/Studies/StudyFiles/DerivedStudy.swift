import DatasetSources
import Documents
import Files
import Foundation

/// Writes study files that have the settings of another study, but other arms and possibly other images. They belong
/// into the same directory, so that relative paths stay valid.
package struct DerivedStudy {
  /// The fields that only make sense for the arms or images of the original study.
  private static let omittedFields = [
    "name", "question", "comparisons", "subset", "experiments", "arms", "mitigation", "min_selection_accuracy",
    "trials_per_arm", "pruner",
  ]

  package let name: String
  package let experiment: String

  /// The first arm without a mitigation, or else the first arm.
  package let plainArm: String

  private let file: String
  private let root: [(name: String, value: YAMLNode)]
  private let experimentFields: [(name: String, value: YAMLNode)]
  private let armFields: [(name: String, value: YAMLNode)]

  /// - Parameter experiment: `nil` for the first one.
  /// - Throws: `DocumentError` if there is no such experiment.
  package init(_ original: StudyFile, experiment: String?) throws {
    func fields(_ node: YAMLNode?) -> [(name: String, value: YAMLNode)] {
      (node?.fields ?? []).compactMap { field in field.name.text.map { ($0, field.value) } }
    }

    func field(_ name: String, in fields: [(name: String, value: YAMLNode)]) -> YAMLNode? {
      fields.first { $0.name == name }?.value
    }

    file = original.name
    root = fields(original.root.node)
    name = field("name", in: root)?.text ?? ""
    let experiments = (field("experiments", in: root)?.list ?? []).map(fields)
    let names = experiments.map { field("name", in: $0)?.text ?? "" }
    guard let index = experiment.map({ names.firstIndex(of: $0) }) ?? experiments.indices.first else {
      let hint = SpellingSuggestion.text(for: experiment ?? "", among: names)
      throw DocumentError(
        file: file, "has no experiment `\(experiment ?? "")`; it has \(names.joined(separator: ", "))\(hint)")
    }
    self.experiment = names[index]
    experimentFields = experiments[index]
    let arms = (field("arms", in: experimentFields) ?? field("arms", in: root))?.list?.map(fields) ?? []
    let inherited = field("mitigation", in: experimentFields) ?? field("mitigation", in: root)
    let unmitigated = arms.first { arm in
      guard let mitigation = field("mitigation", in: arm) ?? inherited else { return true }
      return mitigation.text == "none"
    }
    let plain = unmitigated ?? arms.first
    armFields = (plain ?? []).filter { !["name", "mitigation", "pruner"].contains($0.name) }
    plainArm = field("name", in: plain ?? [])?.text ?? "plain"
  }

  private var trialsPerArm: Int? {
    (experimentFields + root).first { $0.name == "trials_per_arm" }?.value.text.flatMap { Int($0) }
  }

  /// The images of a derived study.
  package enum Data {
    case original

    /// The original ones in another size, with all detail.
    case resized(PixelSize)

    case counterexamples(folder: String)
  }

  package var directory: URL { URL(fileURLWithPath: file).deletingLastPathComponent() }

  /// The file of a derived study: `photos-retrained.yaml` for `photos`, then `photos-retrained-2.yaml` and so on. Names
  /// have at most 40 characters.
  /// - Parameter command: replaces the files that it has written before, but no others.
  package func file(suffix: String, command: String) -> (name: String, path: String) {
    var stem = name
    var number = 1
    if let match = name.wholeMatch(of: /(.+)-([a-z]+)(?:-(\d+))?/), match.2 == suffix {
      stem = String(match.1)
      number = (match.3.flatMap { Int($0) } ?? 1) + 1
    }
    while true {
      let name = "\(stem.prefix(30))-\(suffix)" + (number > 1 ? "-\(number)" : "")
      let path = path(name: name)
      guard let text = try? String(contentsOfFile: path, encoding: .utf8), !text.hasPrefix(Self.heading(command)) else {
        return (name, path)
      }
      number += 1
    }
  }

  private static func heading(_ command: String) -> String {
    "# Written by `\(command)`"
  }

  /// Writes a derived study next to the original one, and returns its path.
  package func write(
    suffix: String, command: String, heading: [String], arms: [(name: String, mitigation: YAMLValue)], data: Data,
    comparison: YAMLValue? = nil
  ) throws -> String {
    let (name, path) = file(suffix: suffix, command: command)
    let text = text(name: name, heading: heading, arms: arms, data: data, comparison: comparison)
    try DurableFile.write(
      Foundation.Data("\(Self.heading(command)), which replaces this file.\n\(text)".utf8), to: path)
    return path
  }

  /// The path of a derived study.
  package func path(name: String) -> String {
    guard let slash = file.lastIndex(of: "/") else { return "\(name).yaml" }
    return "\(file[...slash])\(name).yaml"
  }

  /// - Parameter heading: lines of a comment.
  package func text(
    name: String, heading: [String], arms: [(name: String, mitigation: YAMLValue)], data: Data,
    comparison: YAMLValue? = nil
  ) -> String {
    let omitted = Self.omittedFields + ["data"]
    var document = StudyDocument(heading: heading, experiment: experiment)
    document.settings = [.field("name", .text(name))]
    document.settings += Self.copies(of: root, except: omitted)
    document.settings.append(.field("trials_per_arm", .number(trialsPerArm ?? 3)))
    document.experimentSettings = Self.copies(of: experimentFields, except: omitted)
    document.data = fields(of: data)
    let armSettings = armFields.map { (name: $0.name, value: YAMLValue.copy($0.value)) }
    document.arms = arms.map { arm in
      .item(.mapping([("name", .text(arm.name)), ("mitigation", arm.mitigation)] + armSettings))
    }
    document.comparison = comparison
    return document.text
  }

  private static func copies(of fields: [(name: String, value: YAMLNode)], except omitted: [String]) -> [YAMLEntry] {
    fields.filter { !omitted.contains($0.name) }.map { .field($0.name, .copy($0.value)) }
  }

  /// The fields of `data`; empty if the original study has a demo dataset.
  private func fields(of data: Data) -> [YAMLEntry] {
    let original = experimentFields.first { $0.name == "data" }?.value.fields ?? []

    func replacing(_ omitted: [String], by new: [YAMLEntry]) -> [YAMLEntry] {
      guard !original.isEmpty else { return [] }
      return Self.copies(of: original.map { ($0.name.text ?? "", $0.value) }, except: omitted) + new
    }

    return switch data {
    case .original: replacing([], by: [])
    case .resized(let size):
      replacing(["size", "resolution"], by: [.field("size", [.number(size.rows), .number(size.columns)])])
    case .counterexamples(let folder):
      replacing(["counterexamples", "group"], by: [.field("counterexamples", relative(folder))])
    }
  }

  private func relative(_ path: String) -> YAMLValue {
    .text(StudyDraft.path(URL(filePath: path).standardizedFileURL.path, from: directory))
  }
}
