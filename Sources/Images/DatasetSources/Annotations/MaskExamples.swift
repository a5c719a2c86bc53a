import Files
import Foundation

/// The file in a folder of pseudo-masks that lists the masks from whose images all were learned. No model is tested on
/// these images, since the masks of its training images depend on them.
package enum MaskExamples {
  package static let fileName = "heatsweep-examples.json"
}

extension DatasetManifest {
  /// Sets `maskExamples`, if `heatsweep masks` has written the masks in a folder.
  mutating func addMaskExamples(in folder: String) throws {
    let url = URL(filePath: folder)
    let listed = try JSONDecoder().decodeIfPresent(
      [String].self, at: url.appending(path: MaskExamples.fileName), fix: "run `heatsweep masks` again")
    let paths = Set((listed ?? []).map { url.appending(path: $0).standardizedFileURL.path })
    guard !paths.isEmpty else { return }
    let examples = entries.filter { $0.mask?.urls.contains { paths.contains($0.standardizedFileURL.path) } == true }
    // The patients may have been stated after the masks were made.
    let patients = Set(examples.map(\.patient).filter(\.isNamed))
    let names = (examples + entries.filter { patients.contains($0.patient) }).map(\.name).uniqued()
    maskExamples = Set(names)
    notes.add(.unused, "Not used for tests, since the masks were learned from their patients", files: names)
  }
}
