import Conclusions
import Files
import Images
import Statistics

/// The pictures of the concepts, a row for each, and the table of their tests.
struct ConceptFigure {
  let record: ConceptRecord

  /// The record that has the pictures: that of the first label that the study has had.
  let illustrated: ConceptRecord

  let format: ImageFormat
  let className: (Int) -> String

  /// Returns how often the classes have a concept. Of many, it names those with the highest and the lowest frequency.
  private func frequencyText(of profile: ConceptRecord.Profile) -> String {
    let ranked = profile.frequencies.enumerated().sorted { ($1.element, $0.offset) < ($0.element, $1.offset) }
    let shown = ranked.count > 4 ? ranked.prefix(3) + ranked.suffix(1) : ranked[...]
    return shown.map { "\(NumberText.fixed(100 * $0.element, 0))\u{A0}% of \(className($0.offset))" }.joined(
      separator: ", ")
  }

  private func placeText(of profile: ConceptRecord.Profile) -> String? {
    profile.irrelevantFraction.map {
      format.masksMarkIrrelevantRegion
        ? ($0 > 0.5 ? "on the marked artifacts" : "outside the masks")
        : ($0 > 0.5 ? "outside the masks" : "in the masks")
    }
  }

  /// - Parameter followed: the numbers of the concepts that a model follows.
  func figure(followed: [Int]) throws -> Figure? {
    let all = Array(zip(record.concepts.all, record.profiles))
    let panels = try zip(all, illustrated.profiles).flatMap { both, shown -> [Panel] in
      let (concept, profile) = both
      let pictures = shown.pictures.compactMap(\.contents)
      guard let whole = pictures.last, pictures.count > 1,
        pictures.dropLast().allSatisfy({ $0.format == pictures[0].format })
      else { return [] }
      let items = try pictures.map {
        try ImageGrid.Item($0.pixels, $0.format, mask: $0.mask, label: "", description: "concept \(concept.number)")
      }
      // A long title loses its end.
      let notes = [
        placeText(of: profile), concept.isAssociated ? nil : "perhaps by chance", "in \(frequencyText(of: profile))",
      ]
      let title =
        "Concept \(concept.number)\(followed.contains(concept.number) ? ", followed" : ""): "
        + notes.compactMap(\.self).joined(separator: "; ")
      let width = min(Self.side * Double(whole.format.width) / Double(whole.format.height), 2 * Self.side)
      return [
        ImageGrid(title: title, format: pictures[0].format, items: items.dropLast(), columns: 6, imageWidth: Self.side),
        ImageGrid(title: "whole image", format: whole.format, items: items.suffix(1), columns: 1, imageWidth: width),
      ].map(\.panel)
    }
    guard !panels.isEmpty else { return nil }
    let rows = all.map { concept, profile in
      ["\(concept.number)", "\(concept.isAssociated)", DataTable.number(profile.irrelevantFraction)]
        + profile.frequencies.map(DataTable.number)
    }
    return Figure(
      name: "concepts", title: "Concepts",
      caption: """
        what recurs in the images and best predicts their class. Each row has enlarged patches of different patients, \
        and the whole image of the first one, with the concept’s outline. A concept that goes with the class \
        “perhaps by chance” is tested only if you name it. Click to enlarge.
        """,
      panels: panels, rowLength: 2,
      data: DataTable(
        columns: ["concept", "is_associated", "fraction_in_irrelevant_region"]
          + format.classes.map { "frequency_\($0)" },
        rows: rows))
  }

  private static let side = 140.0

  /// Returns the tests of some models, each with its name.
  static func table(of concepts: [Concept], tests: [(model: String, all: ConceptTest.All)]) -> Table {
    func cell(_ test: ConceptTest?) -> RichText {
      guard let test else { return "–" }
      let text = "\(NumberText.percent(test.drop.before)) → \(NumberText.percent(test.drop.after))"
      return RichText(text).noting(test.evidence == .reversed ? "from validation" : nil)
    }
    func row(_ subject: String, _ model: String, real: ConceptTest?, edited: ConceptTest?) -> [RichText]? {
      (real ?? edited).map {
        [RichText(subject), RichText(model), cell(real), cell(edited), $0.isFollowed ? .strong("yes") : "not proven"]
      }
    }
    // A concept that the user has named is pasted even if its association may be chance.
    let tested = concepts.filter { concept in
      concept.isAssociated || tests.contains { $0.all.pasted(concept.number) != nil }
    }
    let ofConcepts = tested.map(\.number).flatMap { number in
      tests.compactMap { row("concept \(number)", $0.model, real: $0.all.real(number), edited: $0.all.pasted(number)) }
    }
    return Table(
      caption: """
        Each cell has two accuracies. Real images: where a concept agrees with the class → where it misleads. Edited \
        images: with a control → with the concept pasted in, or unedited → zoomed. Real images decide if the concept \
        misleads for at least \(ConceptRecord.minPatientCounts.total) patients. A model follows \
        what lowers its accuracy significantly, and by more than \(NumberText.short(100 * Drop.tolerance)) points. \
        Edits are skipped or stopped if the answer is clear.
        """,
      columns: [.text("test"), .text("model"), .number("real images"), .number("edited images"), .text("follows it")],
      rows: ofConcepts + tests.compactMap { row("framing", $0.model, real: nil, edited: $0.all.framing) })
  }
}
