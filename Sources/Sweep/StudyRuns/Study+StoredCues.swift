import Cluster
import Evaluation
import Foundation
import Images
import Studies

extension Study {
  /// Returns what an output directory has for the experiments of the study that look for cues, by their names. Damaged
  /// records are left out, so that the report calls them missing, and the next run finds them again.
  package func storedCues(in directory: URL) -> [String: FoundCues] {
    func records<Record: Decodable>(_ entry: OutputEntry) -> [Record] {
      (try? JSONDecoder().decode([Record].self, from: Data(contentsOf: entry.url(in: directory)))) ?? []
    }
    let concepts: [ConceptRecord] = records(.concepts)
    let properties: [PropertyRecord] = records(.properties)
    let all = experiments.filter(\.findsConcepts).map { experiment in
      let (name, origin, count) = (
        experiment.name, originOfCues(in: experiment), experiment.source.format.classes.count
      )
      let found = FoundCues(
        concepts: concepts.first { $0.experiment == name && $0.origin == origin && $0.isValid(classCount: count) },
        properties: properties.first { $0.experiment == name && $0.origin == origin && $0.isValid(classCount: count) })
      return (name, found)
    }
    return Dictionary(all) { first, _ in first }
  }
}
