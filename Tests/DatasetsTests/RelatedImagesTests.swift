import Datasets
import Foundation
import Images
import Randomness
import TestKit
import Testing

/// Images that belong together must be in the same split, whatever names they have.
@Suite struct RelatedImagesTests {
  private static let side = 64

  /// A gray texture of random waves. Textures with the same patient have a wave in common.
  private func texture(_ number: Int, patient: Int? = nil) -> [Double] {
    let own = waves(
      seed: RandomGenerator.derive(1, "image", "\(number)"), count: 12, maxFrequency: 0.9, side: Self.side)
    let seed = RandomGenerator.derive(1, "patient", "\(patient ?? 0)")
    let common = waves(seed: seed, count: patient == nil ? 0 : 1, maxFrequency: 0.2, side: Self.side)
    return zip(own, common).map { 128 + 9 * $0 + 35 * $1 }
  }

  private func write(_ pixels: [Double], _ side: Int = side, to path: String, in folder: ImageFolder) throws {
    let bytes = pixels.map { UInt8(min(max($0, 0), 255)) }
    try folder.write(PNGWriter.encode(bytes, width: side, height: side, as: .gray), to: path)
  }

  /// Prepares images of 12 patients with 6 images each.
  /// - Parameters:
  ///   - yaml: the fields of `data`.
  ///   - path: the path of an image, given its class, the number of its patient and its own number.
  private func preparePatients(
    _ yaml: String, _ path: (_ label: String, _ patient: Int, _ image: Int) -> String
  ) throws -> PreparedDataset {
    var prepared: PreparedDataset?
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, [])
      for patient in 0..<12 {
        for image in 0..<6 {
          try write(
            texture(6 * patient + image, patient: patient), to: path(["a", "b"][patient % 2], patient, image),
            in: folder)
        }
      }
      prepared = try folder.prepare(yaml)
    }
    return try #require(prepared)
  }

  /// A name of four letters, as in BUS-UCLM.
  private static func letters(_ patient: Int) -> String {
    "A\(Array("ABCDEFGHIJKL")[patient])XY"
  }

  @Test func `patients in any part of the paths are kept in one split`() throws {
    func number(_ value: Int) -> String {
      value < 10 ? "0\(value)" : "\(value)"
    }

    let layouts: [(patients: String, path: (String, Int, Int) -> String)] = [
      ("'{patient}/*'", { "\($0)/patient\(number($1))/\($2).png" }),
      ("'{patient}_*'", { "\($0)/p\(number($1))_00\($2).png" }),
      ("'{patient}_*'", { "\($0)/000034\(number($1))_00\($2).png" }),
      ("'*-{patient}.*'", { "\($0)/scan-\($2)-subject-\($1).png" }),
      ("'{patient}/*'", { "\($0)/\(number($1))/\($2).png" }),
      ("", { "patient\(number($1))/\($0)/\($2).png" }),
      ("'{patient}_*'", { "\($0)/\(Self.letters($1))_\(7 * $2 + $1).png" }),
      ("'*-{patient}.*'", { "\($0)/\($2 + 4)-\(Self.letters($1)).png" }),
      ("'{patient,[A-Z]+}*'", { "\($0)/\(Self.letters($1))\($2 + 4).png" }),
      ("'{patient}_*'", { "\($0)/\(Self.letters($1))_video\($2 / 2)_\($2).png" }),
      (
        "['{patient}_*', 'IM-{patient}-*']",
        { $1 < 6 ? "\($0)/person\($1)_virus_\($2).png" : "\($0)/IM-\(number($1))-000\($2).png" }
      ),
    ]
    for (patterns, path) in layouts {
      let yaml = patterns.isEmpty ? "images: '{patient}/{label}/*'" : "folder: .\npatients: \(patterns)"
      let prepared = try preparePatients(yaml, path)
      #expect(prepared.summary.classes == ["a", "b"])
      var patients: [String: String] = [:]
      for patient in 0..<12 {
        for image in 0..<6 {
          patients[path(["a", "b"][patient % 2], patient, image)] = "\(patient)"
        }
      }
      let example = path("a", 0, 0)
      #expect(prepared.dividedCount { patients[$0] ?? "" } == 0, "\(example)")
      #expect(Set(prepared.sets.all.patientNames).count == 12, "\(example)")
      #expect(prepared.summary.warnings.filter(\.canOverturnConclusion).count <= 1, "\(example)")
    }
  }

  @Test func `pattern of the patients that matches no path is rejected`() throws {
    let error = message {
      _ = try preparePatients("folder: .\npatients: '{patient}-*'") { "\($0)/\(Self.letters($1))_\($2 + 4).png" }
    }
    #expect(error?.contains("`patients`: `{patient}-*` does not match the end of `a/AAXY_4.png`") == true)
  }

  @Test func `changed copies are kept in one split, and other images are independent`() throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, [])

      func draw(_ original: [Double], border: Double, side: Int) -> [Double] {
        (0..<side * side).map { pixel in
          func position(_ index: Int) -> Int {
            Int(border + (Double(index) + 0.5) * (Double(Self.side) - 2 * border) / Double(side))
          }

          return 0.9 * original[position(pixel / side) * Self.side + position(pixel % side)] + 10
        }
      }

      for number in 0..<40 {
        let image = texture(number)
        let label = ["a", "b"][number % 2]
        try write(image, to: "\(label)/\(number).png", in: folder)
        if number < 10 { try write(draw(image, border: 0, side: 48), 48, to: "\(label)/x\(number).png", in: folder) }
        if number >= 30 { try write(draw(image, border: 3, side: 64), to: "\(label)/x\(number).png", in: folder) }
      }
      let prepared = try folder.prepare("folder: .\nsize: [64, 64]")
      #expect(prepared.dividedCount { $0.replacing("x", with: "") } == 0)
      #expect(prepared.summary.splits.reduce(0) { $0 + $1.patientCount } == 40)
      #expect(!prepared.hasWarning("in another split"))
    }
  }

  /// Images of 32 pixels are compared by their pixels alone.
  @Test(arguments: [32, 64]) func `flipped or rotated copies are one case, also among new images`(side: Int) throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, [])
      for number in 0..<8 {
        let image = texture(number).prefix(side * side).map(Float.init)
        for (index, reorientation) in Reorientation.all.enumerated() {
          let brightening = side == 32 ? 0 : Double(index)
          let copy = reorientation.apply(to: image, rows: side, columns: side).map { Double($0) + brightening }
          try write(copy, side, to: "\(["a", "b"][number % 2])/\(number)\(index).png", in: folder)
        }
      }
      let prepared = try folder.prepare("folder: .")
      #expect(prepared.summary.splits.reduce(0) { $0 + $1.patientCount } == 8)
      #expect(prepared.dividedCount { String($0.prefix(3)) } == 0)
      let all = prepared.sets.all
      let originals = all.subset(all.names.indices.filter { all.names[$0].wholeMatch(of: /a.\d0.png/) != nil })
      let found = all.copies(of: originals).map { $0.map { originals.names[$0] } }
      #expect(found == all.names.map { $0.hasPrefix("a") ? "\($0.prefix(3))0.png" : nil })
    }
  }

  @Test func `rare class of alike images does not hide the copies of other classes`() throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, [])
      for number in 0..<20 {
        let name = number < 16 ? ["a", "b"][number % 2] : "rare"
        for copy in 0..<(number < 17 ? 4 : 1) {
          let image = texture(number).prefix(64 * 64).map { Double($0) + Double(copy) }
          try write(image, 64, to: "\(name)/\(number + 10)\(copy).png", in: folder)
        }
      }
      let prepared = try folder.prepare("folder: .")
      #expect(prepared.dividedCount { $0.hasPrefix("rare") ? $0 : String($0.prefix(4)) } == 0)
    }
  }

  @Test(arguments: [false, true])
  func `copies that are rotated by any angle are one case`(keepsCorners: Bool) throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, [])
      for number in 0..<8 {
        let large = waves(seed: UInt64(number), count: 12, maxFrequency: 0.15, side: 320)
        for (index, angle) in [0, 0.3, 2.2].enumerated() {
          let step: Double = keepsCorners ? 3 * (abs(cos(angle)) + abs(sin(angle))) : 3
          let copy = (0..<64 * 64).map { (pixel: Int) -> Double in
            let x = step * (Double(pixel % 64) - 31.5)
            let y = (index == 2 ? -step : step) * (Double(pixel / 64) - 31.5)
            let column: Double = x * cos(angle) - y * sin(angle)
            let row: Double = x * sin(angle) + y * cos(angle)
            let position = Int(row + 160) * 320 + Int(column + 160)
            return max(abs(row), abs(column)) > 96 ? 0 : 128 + 9 * large[position]
          }
          try write(copy, to: "\(["a", "b"][number % 2])/\(number)\(index).png", in: folder)
        }
      }
      let prepared = try folder.prepare("folder: .")
      #expect(prepared.summary.splits.reduce(0) { $0 + $1.patientCount } == 8)
      #expect(prepared.dividedCount { String($0.prefix(3)) } == 0)
    }
  }

  @Test(arguments: [false, true])
  func `copies are in one split, even if they have different patients`(namesPatients: Bool) throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, [])
      var table = namesPatients ? "image,label,patient\n" : "image,label\n"
      for number in 0..<60 {
        try write(texture(number % 40), to: "\(number).png", in: folder)
        table += "\(number).png,\(["a", "b"][number % 2])\(namesPatients ? ",\(number)" : "")\n"
      }
      try folder.write(table, to: "images.csv")
      let prepared = try folder.prepare("table: images.csv")
      #expect(!prepared.hasWarning("in another split") && prepared.summary.grouping != nil)
      #expect(Set(prepared.sets.all.patientNames).count == (namesPatients ? 60 : 0))
      let folds = try folder.prepare("table: images.csv\nsplit: {folds: 5}").sets
      let originals = (0..<5).map { Set(folds.fold($0, of: 5).test.names.map { (Int($0.dropLast(4)) ?? 0) % 40 }) }
      #expect(originals.joined().count == 40)
    }
  }

  @Test(arguments: [12, 20]) func `patients decide with a warning if most of them share a blank image`(count: Int)
    throws
  {
    try inTemporaryDirectory { url in
      let patients = (0..<20).map { "\(["a", "b"][$0 % 2])/\($0)" }
      let folder = try ImageFolder(url, patients.map { "\($0)/scan.png" })
      for patient in patients.prefix(count) {
        try folder.write([UInt8](repeating: 0, count: 32 * 32), to: "\(patient)/blank.png")
      }
      let prepared = try folder.prepare("images: '{label}/{patient}/*.png'")
      #expect(prepared.hasWarning("the patients alone decide the splits") && prepared.summary.grouping == nil)
      #expect(prepared.dividedCount { String($0.split(separator: "/")[1]) } == 0)
    }
  }

  @Test func `copies with a suffix are in the split of their originals`() throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, [])
      for number in 0..<20 {
        for suffix in ["", "_transformed_0_", "_transformed_1_"] {
          try write(texture(number), to: "\(["a", "b"][number % 2])/IMG_\(100 + number)\(suffix).png", in: folder)
        }
      }
      let prepared = try folder.prepareByConvention()
      #expect(prepared.sets.all.patientNames == [] && prepared.dividedCount { String($0.prefix(9)) } == 0)
    }
  }

  @Test func `numbers of independent images are no patients`() throws {
    for path in ["cat.%d.jpg", "10300235%d_a%d.jpg", "IMG_%d.jpg", "1_%d.jpg", "%r_%d.jpg"] {
      try inTemporaryDirectory { url in
        let folder = try ImageFolder(url, [])
        for number in 0..<60 {
          let name = path.replacing("%d", with: "\(number / 2 + 100)").replacing("%r", with: "\(number % 7)")
          try write(texture(number), to: "\(["cat", "dog"][number % 2])/\(name)", in: folder)
        }
        let prepared = try folder.prepareByConvention()
        let summary = prepared.summary
        #expect(prepared.sets.all.patientNames == [], "\(path)")
        // The dataset is small.
        let warnings = summary.warnings.filter { !$0.text.hasPrefix("Few images in test") }
        #expect(summary.grouping == nil && warnings.isEmpty, "\(path): \(summary.warnings.map(\.text))")
      }
    }
  }

  @Test func `volumes that share a blank slice are separate patients`() throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, [])
      for number in 0..<12 {
        var values = texture(number).prefix(2 * 32 * 32).map { Int16($0) }
        if number < 4 { values.replaceSubrange(..<(32 * 32), with: repeatElement(0, count: 32 * 32)) }
        let volume = SmallVolume(extents: [32, 32, 2], values: values)
        try folder.write(volume.file, to: "\(["a", "b"][number % 2])/\(number).nii")
      }
      let prepared = try folder.prepare("folder: .\nslices: all")
      #expect(prepared.sets.all.imagesByPatient.count == 12)
      #expect(!prepared.hasWarning("in another split") && !prepared.hasWarning("image in another class"))
    }
  }

  /// Writes an image of noise.
  private func writeNoise(_ number: Int, to path: String, in folder: ImageFolder) throws {
    var random = RandomGenerator(seed: UInt64(number))
    try folder.write((0..<32 * 32).map { _ in UInt8(random.uniform(below: 256)) }, to: path)
  }

  @Test func `copies in two sites are counted although the first model is trained on both`() throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, [])
      var table = "image,label,patient,site\n"
      for number in 0..<30 {
        try writeNoise(number < 20 || number > 25 ? number : number - 10, to: "\(number).png", in: folder)
        table += "\(number).png,\(["a", "b"][number % 2]),p\(number),\(["A", "B", "C"][number / 10])\n"
      }
      try folder.write(table, to: "images.csv")
      let prepared = try folder.prepare("table: images.csv\nsplit: {folds: site}")
      #expect(
        prepared.hasWarning("6 images have a duplicate in another split, such as 20.png and 10.png: they are left out")
      )
    }
  }

  @Test func `single duplicate in two splits is left out, and so cannot overturn a conclusion`() throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, [])
      for number in 0..<201 {
        let path = "\(number < 150 ? "train" : "test")/\(["a", "b"][number % 2])/\(number).png"
        try writeNoise(number % 200, to: path, in: folder)
      }
      let warnings = try folder.prepare("folder: .").summary.warnings
      let leak = try #require(warnings.first { $0.text.hasPrefix("1 image has a duplicate in another split") })
      #expect(!leak.canOverturnConclusion && leak.text.hasSuffix("left out."))
    }
  }
}
