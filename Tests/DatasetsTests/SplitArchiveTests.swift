import DatasetSources
import Datasets
import Foundation
import Images
import StudyTestKit
import Testing

/// NumPy archives with separate arrays for each split, as in MedMNIST.
@Suite struct SplitArchiveTests {
  private func write(_ splits: [String], to folder: URL) throws {
    var arrays: [(name: String, npy: Data)] = []
    for (number, split) in splits.enumerated() {
      let values = speckles(8 * 28 * 28).map { $0 &+ UInt8(number) }
      arrays.append(("\(split)_images", NumPyWriter.npy(shape: [8, 28, 28], uint8: values)))
      arrays.append(("\(split)_labels", NumPyWriter.npy(shape: [8, 1], uint8: (0..<8).map { $0 % 2 })))
    }
    try NumPyWriter.npz(arrays).write(to: folder.appending(path: "medmnist.npz"))
  }

  @Test func `patient names are merged across splits`() throws {
    try inTemporaryDirectory { folder in
      let arrays = [("train", "P007"), ("test", "p007")].flatMap { split, patient in
        [
          (name: "\(split)_images", npy: NumPyWriter.npy(shape: [1, 28, 28], uint8: speckles(28 * 28))),
          (name: "\(split)_labels", npy: NumPyWriter.npy(shape: [1], uint8: [0])),
          (name: "\(split)_patients", npy: NumPyWriter.npy(shape: [1], type: "|S4", Data(patient.utf8))),
        ]
      }
      try NumPyWriter.npz(arrays).write(to: folder.appending(path: "a.npz"))
      let manifest = try DatasetLister(settings("npz: a.npz", in: folder)).labeledImages()
      #expect(manifest.entries.map(\.patient) == [.named("P007"), .named("P007")])
    }
  }

  @Test func `arrays of each split are read`() throws {
    try inTemporaryDirectory { folder in
      try write(["train", "val", "test"], to: folder)
      let prepared = try settings("npz: medmnist.npz", in: folder).prepare(seed: 1)
      #expect(prepared.names.mapValues(\.count) == [.training: 8, .validation: 8, .test: 8])
      #expect(prepared.labels["test_images[3]"] == "1")
      #expect(prepared.names[.test]?.allSatisfy { $0.hasPrefix("test_images") } == true)

      try write(["train", "test"], to: folder)
      let divided = try settings("npz: medmnist.npz", in: folder).prepare(seed: 1)
      #expect(divided.names[.test]?.count == 8)
      #expect(divided.names[.validation]?.allSatisfy { $0.hasPrefix("train_images") } == true)
    }
  }
}
