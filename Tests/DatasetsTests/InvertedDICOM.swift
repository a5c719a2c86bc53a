import Foundation
import Randomness
import TestKit

/// A DICOM file of 12 bits in which 0 is white, as in chest X-rays.
/// - Parameter patient: the value of PatientID; empty for none.
func invertedDICOM(_ values: [UInt16], frames: Int = 1, rows: Int, columns: Int, patient: String = "") -> Data {
  let (bytes, element) = (SmallDICOM.word, SmallDICOM.element)
  var file = SmallDICOM.preamble
  file += element(8, 0x16, "UI", Data("1.2.840.10008.5.1.4.1.1.7".utf8))
  if !patient.isEmpty { file += element(0x10, 0x20, "LO", Data(patient.utf8)) }
  file += element(0x28, 2, "US", bytes(1))
  file += element(0x28, 4, "CS", Data("MONOCHROME1".utf8)) + element(0x28, 8, "IS", Data("\(frames)".utf8))
  for (number, value) in [(0x10, rows), (0x11, columns), (0x100, 16), (0x101, 12), (0x102, 11), (0x103, 0)] {
    file += element(0x28, number, "US", bytes(value))
  }
  // From 1024 to 3071.
  file += element(0x28, 0x1050, "DS", Data("2048".utf8)) + element(0x28, 0x1051, "DS", Data("2048".utf8))
  return file + element(0x7FE0, 0x10, "OW", values.reduce(Data()) { $0 + bytes(Int($1)) })
}

/// A DICOM file of 32 x 32 pixels of noise, which differs for each seed.
func noisyDICOM(seed: Int, patient: String) -> Data {
  var random = RandomGenerator(seed: UInt64(seed))
  let values = (0..<32 * 32).map { _ in UInt16(1024 + random.uniform(below: 2048)) }
  return invertedDICOM(values, rows: 32, columns: 32, patient: patient)
}
