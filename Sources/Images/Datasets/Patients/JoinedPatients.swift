import DatasetSources
import Documents
import Images

/// The patients of some images, after all that the dataset or a DICOM header calls one patient are joined, directly or
/// through other images.
struct JoinedPatients {
  /// An image, with the patient that the dataset states and the ID in its header, which is empty if it has none.
  typealias Image = (patient: Patient, file: String, site: String?, id: String)

  /// For each image, the index of the first image of its patient.
  let owners: [Int]

  /// The patient of each image. One whom a header has joined or found is named by the least stated name, or else after
  /// the first file.
  let patients: [Patient]

  init(_ images: [Image]) {
    let found = images.map { TextNormalization.normalizedPatient($0.id) }
    // Anonymized files may all have the same ID.
    let ids = Set(found.compactMap(\.self)).count > 1 ? found : found.map { _ in nil }
    // Each site may number its own patients. An image without a site may be from any.
    let sites = images.map { $0.site.flatMap(TextNormalization.normalizedValue) }
    let ofAnySite = Set(zip(ids, sites).filter { $1 == nil }.map(\.0))
    let keys = zip(ids, sites).map { id, site in id.map { [$0, ofAnySite.contains($0) ? nil : site] } }
    let pairs = zip(images.indices, images.map(\.patient).firstIndices)
    let owners = connectedComponents(count: images.count, pairs: Array(pairs) + pairsOfEqual(keys))
    let joined = Dictionary(grouping: images.indices) { owners[$0] }.mapValues { members -> Patient in
      let first = images[members[0]]
      let stated = Set(members.map { images[$0].patient })
      if stated.count == 1, first.patient.isNamed || members.allSatisfy({ ids[$0] == nil }) { return first.patient }
      return .related(stated.compactMap(\.statedName).min() ?? first.file)
    }
    self.owners = owners
    patients = owners.compactMap { joined[$0] }
  }
}
