import DatasetSources
import Images
import Parallelism
import Processes

/// The planes in which the slices of a dataset were acquired, each in the orientation that most of its files have.
///
/// Files are reoriented to these orientations, and not to a fixed one. A dataset whose files agree then stays as it is
/// stored, and so do exports of its slices, which have no header. Oblique planes, such as the short axis of the heart,
/// are compared by their angles, since the nearest anatomical plane changes from patient to patient.
package struct SlicePlanes: Codable, Sendable, Equatable {
  /// The orientations, the most frequent one first; empty if no file states one.
  package private(set) var orientations: [SliceOrientation] = []

  /// The cosine of 45 degrees, up to which slices are in one of the planes.
  private static let minCosine = 0.707

  /// The cosine of 30 degrees, from which a file of the dataset adds a plane. Files that are up to 15 degrees from any
  /// of the dataset's are thus in a plane.
  private static let minDatasetCosine = 0.866

  package init() {}

  /// Reads the headers of the files on all cores. Damaged files are reported when their pixels are read.
  package init(_ sources: [PixelSource]) {
    let files = sources.compactMap { source in
      source.isDICOM || source.isVolume ? source.files.first.map { (url: $0, isDICOM: source.isDICOM) } : nil
    }
    let stated = concurrentMap(files.count, threads: AvailableCores.count) { index -> [SliceOrientation?] in
      guard files[index].isDICOM else { return [try? Volume.orientation(of: files[index].url)] }
      guard let header = DICOMHeader(contentsOf: files[index].url) else { return [] }
      return header.volumes.map { SliceOrientation($0.map { header.frames[$0] }) }
    }.joined().compactMap(\.self)
    let groups = Dictionary(grouping: stated, by: \.axisCodes).sorted {
      ($1.value.count, $0.key) < ($0.value.count, $1.key)
    }
    for candidate in groups.compactMap({ SliceOrientation(meanOf: $0.value) }) + stated
    where nearest(to: candidate, minCosine: Self.minDatasetCosine) == nil {
      orientations.append(nearest(to: candidate, minCosine: Self.minCosine).map(candidate.reoriented) ?? candidate)
    }
  }

  /// Returns the reorientation that gives slices the orientation of the dataset; `nil` if they are in another plane.
  package func reorientation(for orientation: SliceOrientation) -> Reorientation? {
    nearest(to: orientation, minCosine: Self.minCosine).map(orientation.reorientation)
  }

  /// Whether some planes are too far apart to show the same anatomy.
  package var areDifferent: Bool {
    orientations.contains { $0.planeCosine(with: orientations[0]) < Self.minCosine }
  }

  /// The planes as a phrase, such as `axial (LPS) and sagittal (PIR)`.
  package var text: String {
    orientations.map { "\($0.planeName) (\($0.axisCodes))" }.list("and")
  }

  private func nearest(to orientation: SliceOrientation, minCosine: Double) -> SliceOrientation? {
    orientations.filter { $0.planeCosine(with: orientation) >= minCosine }
      .max { $0.planeCosine(with: orientation) < $1.planeCosine(with: orientation) }
  }
}
