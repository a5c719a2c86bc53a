import Foundation

/// The voxels of a NIfTI-1 file, `.nii` or compressed by gzip: one volume, or one volume per time frame.
///
/// Voxels are decoded on demand and scaled as the file says (`scl_slope`, `scl_inter`), without reorientation or
/// resampling. NIfTI-2, pairs of `.hdr` and `.img`, complex numbers and colors are rejected.
public struct Volume: ImageFileFormat {
  public static let name = "NIfTI"
  public static let fileExtensions = ["nii", "nii.gz"]

  /// Voxels along i (fastest), j, k and time.
  private let extents: [Int]

  /// Of neighbors along i, j and k in millimeters; 1 if the file states none for a dimension of one voxel.
  public let spacing: (x: Double, y: Double, z: Double)

  /// `nil` if the file states no position.
  public let affine: VoxelAffine?

  private let format: NumberFormat

  /// A voxel's value is its stored number times `slope` plus `intercept`.
  private let slope: Double

  private let intercept: Double

  private let voxels: FileBytes

  /// Along i.
  public var width: Int { extents[0] }

  /// Along j.
  public var height: Int { extents[1] }

  /// Along k.
  public var sliceCount: Int { extents[2] }

  public var frameCount: Int { extents[3] }

  /// At most 2^28 voxels. The file must not change while the volume is in use.
  public init(contentsOf url: URL) throws(ImageFileError) { try self.init(FileBytes(contentsOf: url)) }

  public init(data: Data, file: String) throws(ImageFileError) { try self.init(FileBytes(data, file: file)) }

  private init(_ bytes: FileBytes) throws(ImageFileError) {
    let inflater = try bytes.hasBytes([0x1F, 0x8B]) ? Inflater(bytes, isGzip: true) : nil
    var header = bytes
    if let inflater { header = FileBytes(try inflater.read(NIfTIHeader.size), file: bytes.file) }
    let fields = try NIfTIHeader(header)
    extents = try fields.extents()
    spacing = try fields.spacing(extents)
    affine = try fields.affine()
    format = NumberFormat(kind: try fields.kind(), isBigEndian: fields.isBigEndian)
    let offset = try fields.offset()
    (slope, intercept) = try fields.scaling()
    let size = extents.reduce(format.size, *)
    guard let inflater else {
      guard bytes.count == offset + size else {
        throw bytes.failure("expected \(offset + size) bytes, found \(bytes.count)")
      }
      voxels = try bytes.slice(offset, count: size)
      return
    }
    // At most 16 MB, see `NIfTIHeader.offset`.
    _ = try inflater.read(offset - NIfTIHeader.size)
    voxels = FileBytes(try inflater.read(size), file: bytes.file)
    try inflater.finish()
  }

  /// height x width: row j, column i.
  public func slice(_ k: Int, frame: Int) -> [Float] {
    precondition((0..<sliceCount).contains(k) && (0..<frameCount).contains(frame), "the slice or frame does not exist")
    let start = (frame * sliceCount + k) * height * width
    guard slope != 1 || intercept != 0 else { return decode(from: start) }
    // In double precision, rounded once, as nibabel does.
    let stored: [Double] = decode(from: start)
    return stored.map { Float($0 * slope + intercept) }
  }

  private func decode<Number: DecodedNumber>(from start: Int) -> [Number] {
    var numbers: [Number] = []
    format.append(
      height * width, of: voxels.data.bytes, at: start * format.size, stride: format.size, to: &numbers)
    return numbers
  }
}

/// The header of a NIfTI-1 file, whose fields are parsed and checked one by one. Names are those of `nifti1.h`.
struct NIfTIHeader {
  /// In bytes.
  static let size = 348

  /// Of the voxels, in bytes.
  private static let minOffset = 352

  let bytes: FileBytes
  let isBigEndian: Bool

  /// - Parameter bytes: the file, or at least its first 348 bytes.
  init(_ bytes: FileBytes) throws(ImageFileError) {
    guard bytes.count >= Self.size else { throw bytes.failure("expected a NIfTI-1 file, found \(bytes.count) bytes") }
    // The first field is the header's size, in the file's byte order.
    let sizes = [try bytes.integer(Int32.self, at: 0), try bytes.integer(Int32.self, at: 0, isBigEndian: true)]
    guard sizes.contains(Int32(Self.size)) else {
      throw bytes.failure("expected a NIfTI-1 file, found \(sizes.contains(540) ? "NIfTI-2" : "other contents")")
    }
    guard bytes.hasBytes(Array("n+1\0".utf8), at: 344) else {
      let isPair = bytes.hasBytes(Array("ni1\0".utf8), at: 344)
      throw bytes.failure(
        "expected a NIfTI-1 file, found \(isPair ? "one half of a pair .hdr, .img" : "other contents")")
    }
    self.bytes = bytes
    isBigEndian = sizes[1] == Self.size
  }

  func int16(_ start: Int) throws(ImageFileError) -> Int {
    Int(try bytes.integer(Int16.self, at: start, isBigEndian: isBigEndian))
  }

  func float(_ start: Int) throws(ImageFileError) -> Double {
    Double(Float(bitPattern: try bytes.integer(UInt32.self, at: start, isBigEndian: isBigEndian)))
  }

  /// `dim`: the number of dimensions, then the extent of each.
  func extents() throws(ImageFileError) -> [Int] {
    let count = try int16(40)
    // Up to 7 are valid if all dimensions after the fourth have one voxel, which is checked below.
    guard (2...7).contains(count) else { throw bytes.failure("expected 2 to 4 dimensions (dim[0]), found \(count)") }
    let extents = try (1...count).map { (index) throws(ImageFileError) in try int16(40 + 2 * index) }
    guard extents.allSatisfy({ $0 >= 1 }) else {
      throw bytes.failure("expected at least one voxel along each dimension (dim), found \(extents)")
    }
    guard extents.dropFirst(4).allSatisfy({ $0 == 1 }) else {
      throw bytes.failure("expected at most 4 dimensions with more than one voxel (dim), found \(extents)")
    }
    // Four factors of 15 bits: the product fits in 60 bits.
    guard extents.reduce(1, *) <= Limits.elements else {
      throw bytes.failure("expected at most \(Limits.elements) voxels (dim), found \(extents)")
    }
    return Array((extents + [1, 1]).prefix(4))
  }

  /// `pixdim`: voxel distances in millimeters. In older files, some signs encode the orientation.
  func spacing(_ extents: [Int]) throws(ImageFileError) -> (x: Double, y: Double, z: Double) {
    // The lowest three bits of `xyzt_units`: 1 for meters, 3 for micrometers. Millimeters are the default.
    let units = try bytes.integer(UInt8.self, at: 123) & 7
    let scale = units == 1 ? 1000.0 : units == 3 ? 0.001 : 1
    let count = try int16(40)
    var spacing = [Double](repeating: 1, count: 3)
    for index in 0..<min(count, 3) {
      let distance = abs(try float(80 + 4 * index))
      let isKnown = distance.isFinite && distance > 0
      guard isKnown || extents[index] == 1 else {
        throw bytes.failure("expected a positive voxel distance (pixdim[\(index + 1)]), found \(distance)")
      }
      if isKnown { spacing[index] = distance * scale }
    }
    return (spacing[0], spacing[1], spacing[2])
  }

  /// `datatype`.
  func kind() throws(ImageFileError) -> NumberFormat.Kind {
    let kinds: [Int: NumberFormat.Kind] = [
      2: .uint8, 4: .int16, 8: .int32, 16: .float32, 64: .float64, 256: .int8, 512: .uint16, 768: .uint32,
      1024: .int64, 1280: .uint64,
    ]
    let type = try int16(70)
    guard let kind = kinds[type] else {
      throw bytes.failure("expected integers of 8 to 64 bits or floats of 32 or 64 bits (datatype), found \(type)")
    }
    return kind
  }

  /// `vox_offset`, a float: beyond 2^24 it does not represent every integer.
  func offset() throws(ImageFileError) -> Int {
    let offset = try float(108)
    guard offset >= Double(Self.minOffset), offset <= 0x1p24, offset == offset.rounded() else {
      throw bytes.failure("expected a voxel offset of at least \(Self.minOffset) (vox_offset), found \(offset)")
    }
    return Int(offset)
  }

  /// `scl_slope` and `scl_inter`. A slope of zero, NaN or infinity means no scaling, as in nibabel.
  func scaling() throws(ImageFileError) -> (slope: Double, intercept: Double) {
    let slope = try float(112)
    let intercept = try float(116)
    guard slope != 0, slope.isFinite else { return (1, 0) }
    guard intercept.isFinite else { throw bytes.failure("expected a finite number (scl_inter), found \(intercept)") }
    return (slope, intercept)
  }
}
