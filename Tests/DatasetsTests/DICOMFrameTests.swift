import DatasetSources
import Datasets
import Foundation
import Images
import PixelProcessing
import TestKit
import Testing

/// What a DICOM file states about its frames and pixels is used, or the user is told.
@Suite struct DICOMFrameTests {
  private static let bytes = "intensities: {range: [0, 255]}"

  /// Returns a frame whose first pixel is `level`.
  private static func frame(_ level: Int, at height: Double?, time: Int? = nil) -> SmallDICOM.Frame {
    SmallDICOM.Frame(
      values: (0..<1024).map { Int16(level + $0 % 20) }, position: height.map { [0, 0, $0] }, time: time)
  }

  /// Returns the first pixel of the middle slice of each volume in a file, by the number of its frame.
  private func middleSlices(of frames: [SmallDICOM.Frame]) throws -> [String] {
    var slices: [String] = []
    let file = SmallDICOM(frames: frames).file
    try withModel(trainedOn: [file], "dcm", "slices: middle\n\(Self.bytes)") { model in
      let new = try model.read(file, "dcm")
      slices = zip(new.images.names, new.slices).map { "\($0.split(separator: " ").last ?? ""): \($1[0])" }
    }
    return slices
  }

  @Test func `frames of a file are ordered by their positions`() throws {
    #expect(try middleSlices(of: [0, 4, 1, 3, 2].map { Self.frame(10 * $0, at: Double($0)) }) == ["4: 20"])
  }

  @Test func `repetitions in a file are volumes of their own`() throws {
    let frames = (0..<6).map { Self.frame(10 * $0, at: Double($0 % 3)) }
    #expect(try middleSlices(of: frames) == ["1: 10", "4: 40"])
  }

  @Test func `time points decide to which volume a frame belongs`() throws {
    let frames = zip([0.0, 0, 1, 1, 2, 2], [1, 2, 2, 1, 1, 2]).map { Self.frame(100 * $1, at: $0, time: $1) }
    #expect(try middleSlices(of: frames) == ["3: 100", "2: 200"])
  }

  @Test(arguments: [5, 6]) func `missing repetition is noticed`(frameCount: Int) throws {
    let file = SmallDICOM(frames: (0..<frameCount).map { Self.frame(10 * $0, at: Double($0 % 3)) }).file
    try LesionFolder.with { set in
      try set.folder.write(file, to: "scan.dcm")
      let url = set.folder.url.appending(path: "scan.dcm")
      #expect(try ImageDecoder.read(url).dicom?.hasIncompleteRepetitions == (frameCount == 5))
    }
  }

  @Test func `file with a missing frame is named, wherever it is among the files`() throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, [])
      for number in 0..<6 {
        let frames = (0..<(number == 3 ? 5 : 6)).map { Self.frame(10 * $0 + number, at: Double($0 % 3)) }
        try folder.write(SmallDICOM(frames: frames).file, to: "\(number % 2)/\(number).dcm")
      }
      #expect(try folder.prepare("root: .\nimages: '{label}/{patient}.dcm'").hasWarning("3.dcm: frames are missing"))
    }
  }

  @Test func `stacks are volumes of their own, even if one continues the other`() throws {
    var frames = (0..<6).map { Self.frame(10 * $0, at: Double($0)) }
    for index in 3..<6 {
      frames[index].stack = "2"
    }
    #expect(try middleSlices(of: frames) == ["1: 10", "4: 40"])
  }

  @Test func `each frame has its own rescaling`() throws {
    var frames = (0..<3).map { Self.frame(10, at: Double($0)) }
    frames[1].intercept = 50
    #expect(try middleSlices(of: frames) == ["1: 60"])
  }

  @Test func `volumes of a file are scaled like a series of its frames, and keep the numbers of the frames`() throws {
    let scan = SmallDICOM(frames: (0..<6).map { Self.frame(100 * $0 * $0, at: Double($0 % 3), time: 1 + $0 / 3) })
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, [])
      for number in 0..<6 {
        try folder.write(scan.file, to: "one/\(number % 2)/\(number).dcm")
        for (index, file) in scan.series.enumerated() {
          try folder.write(file, to: "many/\(number % 2)/\(number)/\(index).dcm")
        }
      }
      let one = try folder.prepare("root: .\nimages: 'one/{label}/{patient}.dcm'")
      let many = try folder.prepare("root: .\nimages: 'many/{label}/{patient}/*'").byName
      #expect(one.byName.count == 36 && one.hasWarning("its 6 frames are read as 2 volumes"))
      for frame in 0..<6 {
        let twin = try #require(many["many/0/0/\(frame / 3 * 3).dcm slice \(frame % 3)"], "\(many.keys)")
        #expect(one.byName["one/0/0.dcm slice \(frame)"]?.intensities == twin.intensities)
      }
      let rows = (0..<6).map { "one/\($0 % 2)/\($0).dcm,\($0 % 2),4" }
      try folder.write("image,label,slice", rows, to: "slices.csv")
      let picked = try folder.prepare("table: slices.csv").byName
      #expect(picked.count == 6)
      #expect(picked["one/0/0.dcm slice 4"]?.intensities == one.byName["one/0/0.dcm slice 4"]?.intensities)
    }
  }

  @Test(arguments: [true, false]) func `mask lies on each volume of a file`(hasAllFrames: Bool) throws {
    let scan = SmallDICOM(frames: (0..<6).map { Self.frame(10 * $0, at: Double($0 % 3)) })
    var mask = SmallDICOM(frames: Array(scan.frames.prefix(hasAllFrames ? 6 : 3)))
    for index in mask.frames.indices {
      mask.frames[index].values = (0..<1024).map { $0 < 300 && index % 3 == 2 ? 1 : 0 }
    }
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, [])
      for number in 0..<6 {
        try folder.write(scan.file, to: "\(number % 2)/\(number).dcm")
        try folder.write(mask.file, to: "masks/\(number % 2)/\(number).dcm")
      }
      let images = try folder.prepare("folder: .").byName
      #expect((0..<6).filter { images["0/0.dcm slice \($0)"]?.mask != nil } == [2, 5])
    }
  }

  @Test(arguments: [nil, 0.0]) func `frames without separate positions are named`(height: Double?) throws {
    let file = SmallDICOM(frames: (0..<3).map { Self.frame(10 * $0, at: height) }).file
    try withModel(trainedOn: [file], "dcm") { #expect($0.prepared.hasWarning("state no separate positions")) }
  }

  @Test(arguments: ["MONOCHROME2", "MONOCHROME1"], [[-32_768], [-2000, -1990], [30_000]])
  func `padding is black, and does not count for the scale of the rest`(colors: String, padding: [Int]) throws {
    let tissue = (0..<512).map { Int16(50 + $0 % 190) }

    func scan(_ values: [Int16]) -> SmallDICOM {
      SmallDICOM(frames: [SmallDICOM.Frame(values: values, intercept: -7)], rows: values.count / 32, colors: colors)
    }

    var padded = scan(tissue + tissue + (0..<512).map { Int16(padding[0] + $0 % (3 * padding.count - 2)) })
    for (index, value) in padding.enumerated() {
      padded.others[0x0028_0120 + index] = ("SS", SmallDICOM.word(value))
    }
    try withModel(trainedOn: [padded.file], "dcm", "irrelevant_boxes: [0, 0, 2, 2]") { model in
      let pixels = model.prepared.training.bytes(of: 0)
      #expect(pixels.suffix(512).allSatisfy { $0 == 0 } && Set(pixels).count > 100)
    }
    try withModel(trainedOn: [padded.file], "dcm", "size: [32, 32]") { model in
      try withModel(trainedOn: [scan(tissue + tissue).file], "dcm") { twin in
        let expected = try #require(twin.prepared.byName["0.dcm"]).intensities.bytes(in: 0..<1024)
        let new = try model.read(padded.file, "dcm")
        #expect(new.slices == [expected] && new.remarks == [])
        #expect(model.prepared.summary.minIntensity == twin.prepared.summary.minIntensity)
        #expect(model.prepared.summary.maxIntensity == twin.prepared.summary.maxIntensity)
        #expect(!model.prepared.hasWarning("nearly one shade"))
      }
    }
  }

  @Test func `padding is named if it has counted for the scale of the training files`() throws {
    var scan = SmallDICOM(frames: [Self.frame(100, at: nil)])
    scan.frames[0].values[..<200] = ArraySlice(repeating: -400, count: 200)
    try withModel(trainedOn: [scan.file], "dcm", "intensities: {percentiles: [0.5, 99.5]}") { model in
      scan.others[0x0028_0120] = ("SS", SmallDICOM.word(-400))
      let lines = try model.read(scan.file, "dcm").remarks.lines
      #expect(lines.map { $0.contains("without its padding") } == [true])
    }
  }

  @Test(arguments: [
    (0x0018_1600, "CS", "CIRCULAR", "a shutter"), (0x0028_0034, "IS", "4\\3", "an aspect ratio"),
    (0x0028_0301, "CS", "YES", "burned-in text"), (0x0020_9161, "UI", "1.2", "a concatenation"),
    (0x0008_0008, "CS", "ORIGINAL\\PRIMARY\\MOSAIC", "a mosaic"), (0x0028_0034, "IS", "1\\1", nil),
    (0x0028_0301, "CS", "NO", nil),
  ])
  func `statement that is not applied is named`(tag: Int, type: String, value: String, name: String?) throws {
    let file = SmallDICOM(frames: [Self.frame(0, at: 0)], others: [tag: (type, Data(value.utf8))]).file
    try withModel(trainedOn: [file], "dcm") { model in
      let lines = try model.read(file, "dcm").remarks.lines
      #expect(lines.map { $0.contains(name ?? "") } == (name == nil ? [] : [true]), "\(lines)")
      if let name { #expect(model.prepared.hasWarning(name)) }
    }
  }
}
