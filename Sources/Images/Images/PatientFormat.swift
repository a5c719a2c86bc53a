/// The way in which the images of a dataset name their patients, and what a model needs to know of new patients.
package struct PatientFormat: Codable, Sendable, Equatable {
  /// The patterns that have the patient and the view at the end of the path of a new file, of which the first that
  /// matches counts.
  package var patterns: [String] = []

  /// Whether models learn to classify a patient by several files together, so that new files need their patients.
  package var isRequired = false

  /// The largest number of files of a patient; 0 if the dataset names no patients.
  package var maxFileCount = 0

  /// The views that such models tell apart; empty if they treat all images of a patient alike.
  package var views: [String] = []

  /// The number of patients from which a classifier of patients can learn.
  package static let minPatientCount = 10

  /// The number of views whose features a classifier of patients concatenates.
  package static let maxViewCount = 8

  package init() {}

  /// Whether there are enough patients, with enough images each, to train a classifier of patients.
  package static func canLearn(from imageCount: Int, ofPatients patientCount: Int) -> Bool {
    // With a second image of only a few patients, the classifier of images would just be trained again.
    patientCount >= minPatientCount && 2 * imageCount >= 3 * patientCount
  }

  /// Returns the views that a classifier of patients tells apart, sorted. There are none if there are too many, or if
  /// not even two occur in most patients: their weights would be learned from few, and a mean would stand in for most.
  package static func views(byPatient names: [[String]]) -> [String] {
    let patients = Dictionary(grouping: names.flatMap { Set($0).subtracting([""]) }, by: \.self)
    let commonCount = patients.values.count { 2 * $0.count > names.count }
    return commonCount >= 2 && patients.count <= maxViewCount ? patients.keys.sorted() : []
  }
}
