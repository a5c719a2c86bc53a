/// A subgroup is the images of one class in one group. Images without a group are in no subgroup.
extension ImageFormat {
  /// Whether the groups are the values of a column, and not those that tell counterexamples from other images.
  package var hasGroupColumn: Bool { groups != nil && groups != CounterexampleGroup.names }

  /// The number of subgroups, with or without images.
  package var subgroupCount: Int { classes.count * (groups?.count ?? 1) }
}

extension ImageDataset {
  /// Returns the index of an image's group in `ImageFormat.groups`; `nil` if the image or the dataset has none.
  package func group(of image: Int) -> Int? {
    format.groups.flatMap { $0[groupIndices[image]] == ImageColumn.unknown ? nil : groupIndices[image] }
  }

  /// Returns the number of an image's subgroup, which is below `ImageFormat.subgroupCount`; `nil` if it is in none.
  /// In a dataset without groups, the classes are the subgroups.
  package func subgroup(of image: Int) -> Int? {
    guard let groups = format.groups else { return classIndices[image] }
    return group(of: image).map { classIndices[image] * groups.count + $0 }
  }

  /// The images of each subgroup that has any, in the order of the subgroups.
  package var imagesBySubgroup: [[Int]] {
    let images = Dictionary(grouping: 0..<count, by: subgroup)
    return images.keys.compactMap(\.self).sorted().compactMap { images[$0] }
  }

  /// Returns the number of patients that some images show.
  package func patientCount(of images: [Int]) -> Int {
    patientIndices.isEmpty ? images.count : Set(images.map { patientIndices[$0] }).count
  }
}
