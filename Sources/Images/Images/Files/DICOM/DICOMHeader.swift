import Foundation

/// The information in a DICOM file apart from its pixels.
package struct DICOMHeader: Sendable {
  package enum Kind: Sendable, Equatable {
    case image
    case segmentation

    /// An object that is no image, such as a report.
    case other(modality: String)

    /// A description of an unreadable file and of how to convert it; `nil` if the file can be read.
    package var problem: String? {
      switch self {
      case .image, .segmentation: nil
      case .other("RTSTRUCT"):
        """
        the file is a DICOM RTSTRUCT, whose contours are not read. Convert it to a mask, for example with \
        `plastimatch convert --input RTSTRUCT.dcm --referenced-ct SERIES --output-labelmap mask.nii.gz`
        """
      case .other(let modality): "the file is a DICOM object of the modality \(modality), not an image"
      }
    }
  }

  /// Identifies a frame among all DICOM files.
  package struct FrameID: Sendable, Hashable {
    package let instance: String

    /// The position of the frame in its file, from 0.
    let index: Int
  }

  package struct Frame: Sendable {
    package let id: FrameID

    /// The position of the frame; `nil` if the file states none. Its third step is the stated distance of slices, or 1
    /// mm.
    package let plane: VoxelAffine?

    /// The directions from a column and from a row to the next one, in the space of `VoxelAffine`; `nil` if the file
    /// states none. Some files have them without a position or a spacing.
    let directions: (right: SIMD3<Double>, down: SIMD3<Double>)?

    let transform: GrayTransform

    /// The number of the segment that the frame shows, if the file is a segmentation.
    let segment: Int?

    /// The frame of the image on which this frame was drawn, if the file is a segmentation.
    package let source: FrameID?

    /// The name of the stack of slices to which the frame belongs; `nil` if the file states none.
    let stack: String?

    /// The numbers that order the frames at one position, such as the time point and the echo.
    let repetition: [Double]

    package var window: DisplayWindow? { transform.window }

    /// See `GrayTransform.padding`.
    package var padding: ClosedRange<Float>? { transform.padding }

    /// Whether the intensities are bytes from 0 to 255.
    package var hasByteValues: Bool { transform.hasByteValues }
  }

  /// The maximum number of frames, which is far more than any scanner writes.
  private static let maxFrames = 100_000

  private static let repetitionKeywords = [
    "TemporalPositionIndex", "DimensionIndexValues", "TemporalPositionIdentifier", "EchoNumbers", "InstanceNumber",
  ]

  package let kind: Kind
  package let isCT: Bool

  /// Whether the image served to plan the scan.
  package let isLocalizer: Bool

  /// The ID of the patient, which must not be displayed; empty unless `init(contentsOf:)` has found one.
  package private(set) var patient = ""

  /// The identifier of the series; empty if the file states none.
  package let series: String

  /// The series on which a segmentation was drawn.
  package let referencedSeries: [String]

  package let instanceNumber: Int
  package let rows: Int
  package let columns: Int

  /// The frames of the file, of which there is at least one.
  package internal(set) var frames: [Frame]

  /// A clause for each way in which the header contradicts itself.
  package let contradictions: [String]

  /// A clause for each statement about the pixels that does not change how they are read.
  package let unusedStatements: [String]

  /// The smallest value of a segmentation that is inside a segment; `nil` if the values are the numbers of segments.
  let minSegmentValue: Float?

  /// Fails if the file cannot be parsed.
  package init?(contentsOf url: URL) {
    guard let answer = try? DICOMDecoder.shared.read(url.path, includesPixels: false), let elements = answer.elements
    else { return nil }
    self.init(elements)
    patient = String(cArray: answer.image.patient)
  }

  init?(_ elements: DICOMElements) {
    self.init(elements, frameCount: min(max(elements.integer("NumberOfFrames") ?? 1, 1), Self.maxFrames))
  }

  /// Fails if a lookup table is invalid.
  init?(_ elements: DICOMElements, frameCount: Int) {
    let modality = elements.texts["Modality"] ?? ""
    rows = elements.integer("Rows") ?? 0
    columns = elements.integer("Columns") ?? 0
    kind = Self.kind(modality: modality, hasRows: rows > 0, elements)
    isCT = modality == "CT"
    isLocalizer = elements.texts["ImageType"]?.contains("LOCALIZER") == true
    series = elements.texts["SeriesInstanceUID"] ?? ""
    referencedSeries = (elements.items["ReferencedSeriesSequence"] ?? []).compactMap { $0.texts["SeriesInstanceUID"] }
    instanceNumber = elements.integer("InstanceNumber") ?? 0
    minSegmentValue =
      switch elements.texts["SegmentationType"] {
      case "LABELMAP": nil
      case "FRACTIONAL": Float(max(elements.number("MaximumFractionalValue") ?? 255, 1)) / 2
      default: 1
      }
    contradictions = Self.contradictions(elements)
    unusedStatements = elements.unusedStatements
    // Without functional groups, the file states the position of the first frame only.
    let hasPlanes = frameCount == 1 || elements.items["PerFrameFunctionalGroupsSequence"] != nil
    frames = (0..<frameCount).compactMap { index in
      guard let transform = GrayTransform(elements, frame: index) else { return nil }
      let content = elements.group("FrameContentSequence", ofFrame: index)
      return Frame(
        id: FrameID(instance: elements.texts["SOPInstanceUID"] ?? "", index: index),
        plane: hasPlanes ? Self.plane(elements, frame: index) : nil,
        directions: Self.directions(elements, frame: index), transform: transform,
        segment: elements.group("SegmentIdentificationSequence", ofFrame: index).integer("ReferencedSegmentNumber"),
        source: Self.source(elements, frame: index), stack: content.texts["StackID"],
        repetition: Self.repetitionKeywords.flatMap { content.numbers[$0] ?? elements.numbers[$0] ?? [] })
    }
    guard frames.count == frameCount else { return nil }
  }

  private static func kind(modality: String, hasRows: Bool, _ elements: DICOMElements) -> Kind {
    // The values of a height map are the depths of surfaces.
    if hasRows, let type = elements.texts["SegmentationType"] {
      return type == "HEIGHTMAP" ? .other(modality: modality) : .segmentation
    }
    let isOther = hasRows ? modality == "RTDOSE" : !modality.isEmpty
    return isOther ? .other(modality: modality) : .image
  }

  private static func contradictions(_ elements: DICOMElements) -> [String] {
    guard let (right, down) = directions(elements, frame: 0) else { return [] }
    guard [right, down].allSatisfy({ abs($0.length - 1) < 0.01 }), abs(right.dot(down)) < 0.01 else {
      return ["the two directions in ImageOrientationPatient are not perpendicular, or not of length 1"]
    }
    let sides: [Character: SIMD3<Double>] = [
      "L": [-1, 0, 0], "R": [1, 0, 0], "P": [0, -1, 0], "A": [0, 1, 0], "H": [0, 0, 1], "F": [0, 0, -1],
    ]
    // The decoder separates values by slashes. The first letter of each is its main direction.
    let letters = elements.texts["PatientOrientation"] ?? ""
    let stated = letters.split(separator: "/").compactMap { $0.first.flatMap { sides[$0] } }
    guard stated.count == 2, zip(stated, [right, down]).contains(where: { $0.dot($1) < 0.25 }) else { return [] }
    return ["PatientOrientation and ImageOrientationPatient state different directions, and the latter is used"]
  }

  private static func source(_ elements: DICOMElements, frame: Int) -> FrameID? {
    guard let image = elements.group("DerivationImageSequence", ofFrame: frame).item("SourceImageSequence"),
      let instance = image.texts["ReferencedSOPInstanceUID"]
    else { return nil }
    return FrameID(instance: instance, index: max(image.integer("ReferencedFrameNumber") ?? 1, 1) - 1)
  }

  /// The signs that turn DICOM's coordinates, whose axes point to the patient's left and back, into `VoxelAffine`'s.
  private static let axisSigns: SIMD3<Double> = [-1, -1, 1]

  private static func directions(_ elements: DICOMElements, frame: Int) -> (right: SIMD3<Double>, down: SIMD3<Double>)?
  {
    guard let cosines = elements.group("PlaneOrientationSequence", ofFrame: frame).numbers["ImageOrientationPatient"],
      cosines.count == 6
    else { return nil }
    return (SIMD3(cosines[..<3]) * axisSigns, SIMD3(cosines[3...]) * axisSigns)
  }

  private static func plane(_ elements: DICOMElements, frame: Int) -> VoxelAffine? {
    let measures = elements.group("PixelMeasuresSequence", ofFrame: frame)
    guard let position = elements.group("PlanePositionSequence", ofFrame: frame).numbers["ImagePositionPatient"],
      let (right, down) = directions(elements, frame: frame), let spacing = measures.numbers["PixelSpacing"],
      position.count == 3, spacing.count == 2
    else { return nil }
    let distances = ["SpacingBetweenSlices", "SliceThickness"].compactMap(measures.number)
    let distance = distances.map(abs).first { $0 > 0 } ?? 1
    // The first spacing is that between rows.
    return VoxelAffine(
      steps: [right * spacing[1], down * spacing[0], right.cross(down) * distance],
      origin: SIMD3(position) * axisSigns)
  }
}
