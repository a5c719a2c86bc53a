import Cluster
import Foundation
import Images
import Studies

extension Study {
  /// Returns the concepts that an output directory has for the experiments of the study. Damaged ones are left out, so
  /// that the report calls them missing, and the next run finds them again.
  package func storedConcepts(in directory: URL) -> [ConceptRecord] {
    let data = try? Data(contentsOf: OutputEntry.concepts.url(in: directory))
    return (data.flatMap { try? JSONDecoder().decode([ConceptRecord].self, from: $0) } ?? []).filter { record in
      experiments.contains {
        $0.name == record.experiment && $0.findsConcepts && record.origin == originOfConcepts(in: $0)
          && record.isValid(classCount: $0.source.format.classes.count)
      }
    }
  }
}
