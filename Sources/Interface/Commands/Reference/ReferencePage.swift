import ArgumentParser
import Attribution
import DatasetSources
import Documents
import Evaluation
import Foundation
import Images
import Launchers
import Mitigations
import Processes
import Report
import Studies
import StudyRuns

/// A page of the manual that is generated from the registries of fields, mitigations, metrics and commands.
/// It includes the entries that plug-ins of the library add.
enum ReferencePage: String, CaseIterable {
  case fields, data, mitigations, metrics, hosts, files, limits, commands

  var markdown: String {
    var page = MarkdownPage(title: layout.title)
    page.addParagraph("Printed by `heatsweep reference \(rawValue)`.")
    page.addHeading("Overview")
    layout.addContents(&page)
    return page.text
  }

  private var layout: (title: String, addContents: (inout MarkdownPage) -> Void) {
    switch self {
    case .fields: ("Fields of a study file", addFields)
    case .data: ("Fields of a dataset", addData)
    case .mitigations: ("Types of mitigations", addMitigations)
    case .metrics: ("Metrics and attribution methods", addMetrics)
    case .hosts: ("Fields of a host file", addHosts)
    case .files: ("Files of an output directory", addFiles)
    case .limits: ("Limits", addLimits)
    case .commands: ("Commands", addCommands)
    }
  }

  private func addFields(to page: inout MarkdownPage) {
    page.addParagraph(
      """
      A [study file](study-files.md) has experiments, and an experiment has arms. A setting applies to everything \
      below the level at which it is written, unless it is overridden there. Paths are relative to the study file.
      """)
    page.addList(Study.fields, heading: "Study")
    page.addList(Experiment.sourceFields, heading: "Images of an experiment")
    page.addList(Experiment.fields, heading: "Settings of experiments")
    page.addList(Arm.fields, heading: "Settings of arms")
    page.addList(MitigationSettings.fields, heading: "Fields of mitigation")
    page.addList(Augmentation.fields, heading: "Fields of augmentation")
  }

  private func addData(to page: inout MarkdownPage) {
    page.addParagraph("The field `data` of an experiment describes [your images](your-images.md) with these fields.")
    page.addList(DatasetSettingsParser.fields)
  }

  private func addLimits(to page: inout MarkdownPage) {
    page.addParagraph(
      """
      Bytes, cells and values are counted before a file is parsed. Where the table has memory per unit, the limit is \
      lower if the machine, the container or `ulimit -v` allows less. Each field's reference states its range.
      """)
    let rows = InputLimit.allCases.map(\.definition).map {
      [
        String("\($0.maximum)".replacing(/\B(?=(\d{3})+$)/.wordBoundaryKind(.simple), with: ",")), $0.unit,
        $0.memory.map { "\($0) bytes" } ?? "",
      ]
    }
    page.addTable(header: ["at most", "unit", "memory"], rows: rows)
  }

  private func addMitigations(to page: inout MarkdownPage) {
    func definition(of kind: MitigationKind) -> FieldDefinition {
      let weight = kind.addsLossTerm ? " The default `weight` is \(String(format: "%g", kind.defaultWeight))." : ""
      return FieldDefinition(kind.name, kind.definition.crediting(kind.reference, origin: kind.origin) + weight)
    }

    page.addParagraph(
      """
      The values of `mitigation`; a guide says [which to choose](mitigations.md). A loss is averaged over the batch, \
      multiplied by its `weight`, and added to the classification loss.
      """)
    page.addList(MitigationKind.allCases.filter(\.addsLossTerm).map(definition), heading: "Losses")
    page.addList(MitigationKind.allCases.filter { !$0.addsLossTerm }.map(definition), heading: "Other mitigations")
  }

  private func addMetrics(to page: inout MarkdownPage) {
    func definition(of quantity: Quantity) -> FieldDefinition {
      FieldDefinition(quantity.rawValue, quantity.definition.crediting(quantity.reference, origin: quantity.origin))
    }

    page.addParagraph(
      "Metrics are the columns of [`results.csv`](results.md), and the values of `metrics` in `comparisons`.")
    page.addList(Quantity.all.filter { !$0.needsHeatmap }.map(definition), heading: "Predictions")
    let prefixable = Quantity.predictionQuantities.map { "`\($0.unprefixedName)`" }.joined(separator: ", ")
    page.addParagraph(
      "These also exist with the prefixes `patient_`, `external_` and `external_patient_`: \(prefixable).")
    page.addHeading("Heatmaps")
    page.addParagraph("The name of an attribution method comes first: `hirescam_inside`, `occlusion_iou`.")
    page.addList(Quantity.heatmapQuantities.map(definition))
    page.addParagraph(
      """
      Each additional region that the field [`regions`](reference-data.md) names has a metric for the fraction of \
      the heatmap in it, such as `on_hair`, over the images that have the region. The areas of `irrelevant` and \
      `irrelevant_boxes` form the region `marker`, with the metric `on_marker`. The synthetic hearts have the \
      regions `fat` and `marker`.
      """)
    page.addHeading("Attribution methods")
    page.addList(
      AttributionMethodKind.allCases.map { method in
        let requirement = method.type.requirement.map { " Needs \($0)." } ?? ""
        let definition = method.definition.crediting(method.reference, origin: method.type.origin)
        return FieldDefinition(method.rawValue, definition + requirement)
      })
  }

  private func addHosts(to page: inout MarkdownPage) {
    page.addParagraph(
      """
      The host file of [`heatsweep run --hosts`](lab-machines.md) has a list `hosts`. An item is the name of a host, \
      or has these fields.
      """)
    page.addList(HostSettings.perHostFields)
    page.addHeading("Settings")
    page.addParagraph("At the top level of the file, these are the defaults for all hosts.")
    page.addList(HostSettings.sharedFields)
  }

  private func addFiles(to page: inout MarkdownPage) {
    page.addParagraph("A study writes these files and folders. A guide explains [the tables](results.md).")
    page.addList(StudyDirectory.contents)
  }

  private func addCommands(to page: inout MarkdownPage) {
    func add(_ command: any ParsableCommand.Type, path: String) {
      page.addCode(RootCommand.helpMessage(for: command, columns: 110).trimmingCharacters(in: .newlines))
      for subcommand in command.configuration.subcommands where subcommand.configuration.shouldDisplay {
        let subpath = "\(path) \(subcommand._commandName)"
        page.addHeading(subpath)
        add(subcommand, path: subpath)
      }
    }

    add(RootCommand.self, path: "heatsweep")
  }
}
