import DatasetSources

/// Assigns patient numbers across several external test sets. Patients in different sets get the same number if they
/// share an image or have the same name.
struct PatientNumbering {
  private enum Key: Hashable {
    case image(UInt64)
    case name(String)
  }

  private var known: [Key: Int] = [:]
  private var count = 0

  /// Returns the patient number of each image in a test set, reusing the numbers of patients from earlier sets.
  mutating func numbers(of set: ExternalTest.Predictions) -> [Int] {
    let images = set.trueClasses.indices
    let own = set.images.patients.isEmpty ? Array(images) : set.images.patients
    var numbers = own
    var added: [Key: Int] = [:]
    var used: Set<Int> = []
    for (_, members) in Dictionary(grouping: images, by: { own[$0] }).sorted(by: { $0.key < $1.key }) {
      var keys = members.map { set.fingerprints[$0] }.filter { $0 != 0 }.map(Key.image)
      if !set.images.patientNames.isEmpty,
        let name = TextNormalization.normalizedPatient(set.images.patientNames[members[0]])
      {
        keys.append(.name(name))
      }
      // Two different patients of the same set never get the same number.
      let number = keys.compactMap { known[$0] }.first { !used.contains($0) } ?? count
      count = max(count, number + 1)
      used.insert(number)
      for key in keys {
        added[key] = number
      }
      for image in members {
        numbers[image] = number
      }
    }
    known.merge(added) { first, _ in first }
    return numbers
  }
}
