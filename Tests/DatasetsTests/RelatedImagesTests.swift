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
  ///   - yaml: the fields of `data`; `nil` for those that are proposed.
  ///   - path: the path of an image, given its class, the number of its patient and its own number.
  private func preparePatients(
    _ yaml: String? = nil, _ path: (_ label: String, _ patient: Int, _ image: Int) -> String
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
      prepared = try yaml.map { try folder.prepare($0) } ?? folder.survey()
    }
    return try #require(prepared)
  }

  /// A name of four letters, as in BUS-UCLM.
  private static func letters(_ patient: Int) -> String {
    "A\(Array("ABCDEFGHIJKL")[patient])XY"
  }

  /// The number of patients with images in several splits.
  private func dividedCount(_ prepared: PreparedDataset, patient: (String) -> String) -> Int {
    let splits = Dictionary(grouping: prepared.byName) { patient($0.key) }.mapValues { Set($0.map(\.value.split)) }
    return splits.values.count { $0.count > 1 }
  }

  @Test func `patients are proposed by any field of the paths, and kept in one split`() throws {
    func number(_ value: Int) -> String {
      value < 10 ? "0\(value)" : "\(value)"
    }

    let paths: [(String, Int, Int) -> String] = [
      { "\($0)/patient\(number($1))/\($2).png" }, { "\($0)/p\(number($1))_00\($2).png" },
      { "\($0)/000034\(number($1))_00\($2).png" }, { "\($0)/scan-\($2)-subject-\($1).png" },
      { "\($0)/\(number($1))/\($2).png" }, { "patient\(number($1))/\($0)/\($2).png" },
      { "\($0)/\(Self.letters($1))_\(7 * $2 + $1).png" }, { "\($0)/\($2 + 4)-\(Self.letters($1)).png" },
      { "\($0)/\(Self.letters($1))\($2 + 4).png" }, { "\($0)/\(Self.letters($1))_video\($2 / 2)_\($2).png" },
      { $1 < 6 ? "\($0)/person\($1)_virus_\($2).png" : "\($0)/IM-\(number($1))-000\($2).png" },
    ]
    for path in paths {
      let prepared = try preparePatients(nil, path)
      #expect(prepared.summary.classes == ["a", "b"])
      var patients: [String: String] = [:]
      for patient in 0..<12 {
        for image in 0..<6 {
          patients[path(["a", "b"][patient % 2], patient, image)] = "\(patient)"
        }
      }
      let example = path("a", 0, 0)
      #expect(dividedCount(prepared) { patients[$0] ?? "" } == 0, "\(example)")
      #expect(Set(prepared.sets.all.patientNames).count == 12, "\(example)")
      #expect(prepared.summary.warnings.filter(\.canOverturnConclusion).count <= 1, "\(example)")
    }
  }

  @Test func `study file without the patients gets a warning with the line that names them`() throws {
    let path = { (label: String, patient: Int, image: Int) in "\(label)/\(Self.letters(patient))_\(image + 4).png" }
    let line = #"patients: "{patient}_*.*""#
    let serious = try preparePatients("folder: .", path).summary.warnings.filter(\.canOverturnConclusion).map(\.text)
    #expect(serious.contains { $0.contains("12 values such as `AAXY`") && $0.contains(line) }, "\(serious)")
    let named = try preparePatients("folder: .\n\(line)", path)
    #expect(dividedCount(named) { String($0.prefix(6)) } == 0 && !named.hasWarning("may be the patient"))
    let error = message { _ = try preparePatients("folder: .\npatients: '{patient}-*'", path) }
    #expect(error?.contains("`patients`: `{patient}-*` does not match the end of `a/AAXY_4.png`") == true)
  }

  /// The scanner, the patient and the visit are in any order, and each is a folder or a part of the file name. The
  /// study file takes the visit for the patient. Two patients may share the name of a visit, as they may share a date.
  @Test(arguments: 0..<24, ["patients", "images"])
  func `visits are not taken for the patients in silence`(seed: Int, key: String) throws {
    var random = RandomGenerator(seed: UInt64(seed))
    let order = random.permutation(of: 3)
    let folderCount = seed % 4
    let word = ["", "video", "case"][seed % 3]
    let isVisitShared = Bool.random(using: &random)

    func name(scanner: String, patient: String, visit: String) -> String {
      let fields = [scanner, patient, visit]
      return order.enumerated().map { fields[$1] + ($0 < folderCount ? "/" : "_") }.joined()
    }

    func path(label: String, patient: Int, image: Int) -> String {
      let number = 6 * patient + image
      let visit = isVisitShared && number == 12 ? 0 : number / 2
      let scanner = patient % 2 + patient / 4 * 2
      let start = name(scanner: "S\(scanner)", patient: Self.letters(patient), visit: "\(word)\(100 + visit)")
      return "\(label)/\(start)\(number).png"
    }

    let pattern = name(scanner: "*", patient: "*", visit: "{patient}") + "*"
    let yaml = key == "images" ? "images: '{label}/\(pattern).png'" : "folder: .\npatients: '\(pattern)'"
    let prepared = try preparePatients(yaml, path)
    #expect(dividedCount(prepared) { $0.filter(\.isUppercase) } > 0)
    #expect(prepared.seriousWarnings.contains("12 values such as `AAXY`"), "\(yaml)")
  }

  /// Images with the same number look alike, as the slices at one height do.
  @Test(arguments: ["*", "{slice}"]) func `slices cause no warning if the study file names them`(part: String) throws {
    let prepared = try preparePatients("images: '{label}/{patient}_\(part).png'") { label, slice, patient in
      "\(label)/\(label)\(patient)_\(slice).png"
    }
    #expect(prepared.hasWarning("may be the patient") == (part == "*"))
  }

  @Test(arguments: ["{patient}_{slice}", "{slice}_*", "*_{slice}"])
  func `patients are not taken for slices in silence`(start: String) throws {
    let prepared = try preparePatients("images: '{label}/\(start)_*.png'") { label, patient, image in
      "\(label)/\(100 + 2 * patient + image / 3)_\(500 + patient)_\(6 * patient + image).png"
    }
    #expect(prepared.hasWarning("12 values such as `500`"))
  }

  /// The names do not tell which of their two parts is the patient, so the warning names the part that was not taken.
  @Test(arguments: [true, false], [6, 18])
  func `angle of augmented copies is not taken for the patient in silence`(isAngleFirst: Bool, angleCount: Int) throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, [])
      for number in 0..<(12 * angleCount) {
        let (patient, angle) = number.quotientAndRemainder(dividingBy: angleCount)
        let pixels = zip(texture(number, patient: patient), texture(100 + number, patient: 100 + angle))
        let fields = ["\(15 * angle + 15)", Self.letters(patient)]
        let name = (isAngleFirst ? fields : fields.reversed()).joined(separator: "_")
        try write(pixels.map { ($0 + $1) / 2 }, to: "\(["a", "b"][patient % 2])/\(name).png", in: folder)
      }
      let prepared = try folder.survey()
      let isDivided = dividedCount(prepared) { $0.filter(\.isUppercase) } > 0
      #expect(Set(prepared.sets.all.patientNames).count == (isAngleFirst ? angleCount : 12))
      #expect(isDivided == isAngleFirst)
      #expect(prepared.seriousWarnings.contains(#"`patients: "*_{patient}.*"` would find"#))
    }
  }

  @Test func `words of any length are not proposed as patients, but cause a warning`() throws {
    let prepared = try preparePatients { "\($0)/\(String(repeating: "x", count: $1 + 1))_\($2 + 4).png" }
    #expect(prepared.sets.all.patientNames == [] && prepared.hasWarning("may be the patient"))
  }

  @Test func `field patients turns the check off`() throws {
    let separate = try preparePatients("folder: .\npatients: none") { "\($0)/patient\($1)/\($2).png" }
    #expect(!separate.hasWarning("may be the patient"))
    #expect(dividedCount(separate) { String($0.dropLast(6)) } > 0)
  }

  @Test func `patients in several given splits cause a serious warning`() throws {
    let prepared = try preparePatients { label, patient, image in
      "\(["train", "val", "test"][image % 3])/\(label)/patient\(patient)_\(image).png"
    }
    let serious = prepared.summary.warnings.filter(\.canOverturnConclusion).map(\.text)
    #expect(serious.contains { $0.contains("12 of them are in several splits") }, "\(serious)")
  }

  @Test func `folders of patients are no classes`() throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, (0..<12).map { "patient\($0 / 3)/\($0).jpg" })
      #expect(folder.message("folder: .")?.contains("seem to be patients or series, not classes") == true)
      let classes = (0..<4).map { "patient\($0)" }
      #expect(try folder.prepare("folder: .\nclasses: [\(classes.joined(separator: ", "))]").summary.classes == classes)
    }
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
      #expect(dividedCount(prepared) { $0.replacing("x", with: "") } == 0)
      #expect(prepared.summary.splits.reduce(0) { $0 + $1.patientCount } == 40)
      #expect(prepared.summary.duplicateCount == 0)
    }
  }

  /// Images of 32 pixels are only compared exactly.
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
      #expect(dividedCount(prepared) { String($0.prefix(3)) } == 0)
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
      #expect(dividedCount(prepared) { $0.hasPrefix("rare") ? $0 : String($0.prefix(4)) } == 0)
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
      #expect(dividedCount(prepared) { String($0.prefix(3)) } == 0)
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
      #expect(prepared.summary.duplicateCount == 0 && prepared.summary.grouping != nil)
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
      #expect(dividedCount(prepared) { String($0.split(separator: "/")[1]) } == 0)
    }
  }

  @Test func `pattern that fits the copies but not their originals is not proposed`() throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, [])
      for number in 0..<20 {
        for suffix in ["", "_transformed_0_", "_transformed_1_"] {
          try write(texture(number), to: "\(["a", "b"][number % 2])/IMG_\(100 + number)\(suffix).png", in: folder)
        }
      }
      let prepared = try folder.survey()
      #expect(prepared.sets.all.patientNames == [] && dividedCount(prepared) { String($0.prefix(9)) } == 0)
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
        let prepared = try folder.survey()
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
      #expect(prepared.summary.duplicateCount == 0 && !prepared.hasWarning("image in another class"))
    }
  }

  /// Writes an image of noise, which is too small to be compared other than exactly.
  private func writeNoise(_ number: Int, to path: String, in folder: ImageFolder) throws {
    var random = RandomGenerator(seed: UInt64(number))
    try folder.write((0..<32 * 32).map { _ in UInt8(random.uniform(below: 256)) }, to: path)
  }

  @Test func `copies in two sites are counted although the first model is trained on both`() throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, [])
      var table = "image,label,patient,site\n"
      for number in 0..<30 {
        try writeNoise(number < 20 ? number : number - 10, to: "\(number).png", in: folder)
        table += "\(number).png,\(["a", "b"][number % 2]),p\(number),\(["A", "B", "C"][number / 10])\n"
      }
      try folder.write(table, to: "images.csv")
      let prepared = try folder.prepare("table: images.csv\nsplit: {folds: site}")
      #expect(prepared.hasWarning("10 images have a duplicate in another split, such as 20.png and 10.png:"))
    }
  }

  @Test func `small test set of copies causes a serious warning`() throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, [])
      for number in 0..<202 {
        let path = "\(number < 200 ? "train" : "test")/\(["a", "b"][number % 2])/\(number).png"
        try writeNoise(number % 200, to: path, in: folder)
      }
      let serious = try folder.prepare("folder: .").summary.warnings.filter(\.canOverturnConclusion).map(\.text)
      #expect(serious.contains { $0.hasPrefix("2 images have a duplicate in another split") }, "\(serious)")
    }
  }
}
