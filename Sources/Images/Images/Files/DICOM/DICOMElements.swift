/// The elements of a DICOM file, or of an item of a sequence, by their keywords. `heatsweep-dicom` lists the keywords.
package struct DICOMElements: Decodable, Sendable {
  let texts: [String: String]

  /// The numeric elements, all of which are finite.
  let numbers: [String: [Double]]

  let items: [String: [DICOMElements]]

  func number(_ keyword: String) -> Double? {
    numbers[keyword]?.first
  }

  func integer(_ keyword: String) -> Int? {
    number(keyword).flatMap { Int(exactly: $0) }
  }

  /// Returns the first item of a sequence.
  func item(_ keyword: String) -> DICOMElements? {
    items[keyword]?.first
  }

  /// Returns whether these elements, or any of their items, have a text with a keyword.
  func contains(_ keyword: String) -> Bool {
    texts[keyword] != nil || items.values.joined().contains { $0.contains(keyword) }
  }

  /// Returns a functional group of a frame: its own, the shared one or, in files without such groups, these elements.
  func group(_ keyword: String, ofFrame frame: Int) -> DICOMElements {
    let own = items["PerFrameFunctionalGroupsSequence"]?.dropFirst(frame).first
    return own?.item(keyword) ?? item("SharedFunctionalGroupsSequence")?.item(keyword) ?? self
  }
}
