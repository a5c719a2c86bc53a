/// A subgroup is the images of one class in one group.
extension ImageFormat {
  /// Whether the groups are the values of a column, and not those that tell counterexamples from other images.
  package var hasGroupColumn: Bool { groups != nil && groups != CounterexampleGroup.names }

  /// The number of subgroups, with or without images.
  package var subgroupCount: Int { classes.count * (groups?.count ?? 1) }
}

extension ImageDataset {
  /// Returns the number of an image's subgroup, which is below `ImageFormat.subgroupCount`.
  package func subgroup(of image: Int) -> Int {
    format.groups.map { classIndices[image] * $0.count + groupIndices[image] } ?? classIndices[image]
  }

  /// The images of each subgroup that has any, in the order of the subgroups.
  package var imagesBySubgroup: [[Int]] {
    Dictionary(grouping: 0..<count, by: subgroup).sorted { $0.key < $1.key }.map(\.value)
  }

  /// Returns the number of patients that some images show.
  package func patientCount(of images: [Int]) -> Int {
    patientIndices.isEmpty ? images.count : Set(images.map { patientIndices[$0] }).count
  }
}
