import Datasets
import Foundation
import Images
import StudyTestKit
import Testing

@Suite struct BitDepthTests {
  /// Writes six equal slices of 12-bit data as 16-bit integers, the first of them 16 times darker: all of its values
  /// are below 256.
  private func write(to folder: URL) throws {
    var table = "image,label,mask\n"
    let pattern = speckles(32 * 40).map { UInt16($0) }
    for number in 0..<6 {
      try NumPyWriter.npy(shape: [32, 40], uint16: pattern.map { number == 0 ? $0 : 16 * $0 })
        .write(to: folder.appending(path: "i\(number).npy"))
      table += "i\(number).npy,\(number % 2 == 0 ? "a" : "b"),mask.npy\n"
    }
    try NumPyWriter.npy(shape: [32, 40], uint8: pattern.map { $0 > 125 ? 1 : 0 })
      .write(to: folder.appending(path: "mask.npy"))
    try Data(table.utf8).write(to: folder.appending(path: "images.csv"))
  }

  @Test func `dark slices of 12-bit data are normalized like others`() throws {
    try inTemporaryDirectory { folder in
      try write(to: folder)
      let images = try settings("table: images.csv\nmasks: none", in: folder).prepare(seed: 1).byName
      let bright = try #require(images["i1.npy"])
      #expect(images["i0.npy"]?.intensities == bright.intensities)
    }
  }

  @Test func `single files are normalized as in training`() throws {
    try inTemporaryDirectory { folder in
      try write(to: folder)
      let settings = try settings("table: images.csv", in: folder)
      let prepared = try settings.prepare(seed: 1)
      let preprocessing = Preprocessing(
        settings, format: prepared.training.format, fingerprint: prepared.summary.fingerprint)
      for number in 0..<2 {
        let file = folder.appending(path: "i\(number).npy")
        let images = try preprocessing.images(files: [file], masks: [])
        #expect(images.intensities.slice(images.valueRange(of: 0)) == prepared.byName["i\(number).npy"]?.intensities)
      }
    }
  }
}
