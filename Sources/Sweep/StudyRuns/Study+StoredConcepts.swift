import Cluster
import Files
import Foundation
import Images
import Studies

extension Study {
  /// Returns the concepts that an output directory has for the experiments of the study.
  /// - Throws: `HeatsweepError` if their file is damaged.
  package func storedConcepts(in directory: URL) throws -> [ConceptRecord] {
    let file = OutputEntry.concepts.url(in: directory)
    let fix = "to write it again, run: heatsweep run \(directory.relativePath.shellWord)"
    return try (JSONDecoder().decodeIfPresent([ConceptRecord].self, at: file, fix: fix) ?? []).filter { record in
      guard let experiment = experiments.first(where: { $0.name == record.experiment }), experiment.findsConcepts,
        record.origin == originOfConcepts(in: experiment)
      else { return false }
      guard record.isValid(classCount: experiment.source.format.classes.count) else {
        throw HeatsweepError("\(file.path): the file is damaged; \(fix)")
      }
      return true
    }
  }
}
