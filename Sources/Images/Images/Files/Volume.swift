import Foundation

/// The voxels of a NIfTI-1 file, `.nii` or compressed by gzip: one volume, or one volume per time frame.
///
/// Voxels are decoded on demand and scaled as the file says (`scl_slope`, `scl_inter`), without reorientation or
/// resampling. NIfTI-2, pairs of `.hdr` and `.img`, complex numbers and colors are rejected.
package struct Volume: ImageFileFormat {
  package static let name = "NIfTI"
  package static let fileExtensions = ["nii", "nii.gz"]

  /// Voxels along i (fastest), j, k and time.
  private let extents: [Int]

  /// The distances of neighbors along i, j and k in millimeters; 1 if the file states none for a dimension of one
  /// voxel.
  package let spacing: (x: Double, y: Double, z: Double)

  /// The positions of the voxels in the world; `nil` if the file states no position.
  package let affine: VoxelAffine?

  /// The axis, 0 to 2 for i to k, along which the slices were acquired.
  package let sliceAxis: Int

  /// The orientation of the slices along `sliceAxis`; `nil` if the file states none.
  package let orientation: SliceOrientation?

  /// A clause for each way in which the header contradicts itself.
  package let contradictions: [String]

  /// Writes other values on the voxels of this volume.
  package let writer: NIfTIWriter

  private let format: NumberFormat

  /// A voxel's value is its stored number times `slope` plus `intercept`.
  private let scaling: (slope: Double, intercept: Double)

  private let voxels: FileBytes

  /// The number of voxels along i.
  package var width: Int { extents[0] }

  /// The number of voxels along j.
  package var height: Int { extents[1] }

  /// The number of voxels along k.
  package var sliceCount: Int { extents[2] }

  package var frameCount: Int { extents[3] }

  /// Whether the values are bytes from 0 to 255, without scaling.
  package var hasByteValues: Bool { format.kind == .uint8 && scaling == (1, 0) }

  /// Reads only the header of a file, and returns its `orientation`.
  package static func orientation(of url: URL) throws(ImageFileError) -> SliceOrientation? {
    let fields = try header(of: FileBytes(contentsOf: url)).fields
    return fields.orientation(try fields.extents())
  }

  /// Returns the header and, for a compressed file, the inflater that has read it.
  private static func header(of bytes: FileBytes) throws(ImageFileError) -> (fields: NIfTIHeader, inflater: Inflater?) {
    guard bytes.hasBytes([0x1F, 0x8B]) else { return (try NIfTIHeader(bytes), nil) }
    let inflater = try Inflater(bytes, isGzip: true)
    return (try NIfTIHeader(FileBytes(try inflater.read(NIfTIHeader.size), file: bytes.file)), inflater)
  }

  /// Opens a volume of at most 2^28 voxels. The file must not change while the volume is in use.
  package init(contentsOf url: URL) throws(ImageFileError) {
    try self.init(FileBytes(contentsOf: url))
  }

  package init(_ bytes: FileBytes) throws(ImageFileError) {
    let (fields, inflater) = try Self.header(of: bytes)
    extents = try fields.extents()
    spacing = try fields.spacing(extents)
    affine = fields.affine
    sliceAxis = fields.sliceAxis(extents)
    orientation = fields.orientation(extents)
    contradictions = fields.contradictions(extents)
    writer = NIfTIWriter(onVoxelsOf: fields.fields)
    format = NumberFormat(kind: try fields.kind(), isBigEndian: fields.isBigEndian)
    let offset = try fields.offset()
    scaling = try fields.scaling()
    let size = extents.reduce(format.size, *)
    guard let inflater else {
      guard bytes.count == offset + size else {
        throw bytes.failure("expected \(offset + size) bytes, found \(bytes.count)")
      }
      voxels = try bytes.slice(offset, count: size)
      return
    }
    // This skips at most 16 MB; see `NIfTIHeader.offset`.
    _ = try inflater.read(offset - NIfTIHeader.size)
    voxels = FileBytes(try inflater.read(size), file: bytes.file)
    try inflater.finish()
  }

  /// Returns slice k of a frame as height x width values, with row j and column i.
  package func slice(_ k: Int, frame: Int) -> [Float] {
    precondition((0..<sliceCount).contains(k) && (0..<frameCount).contains(frame), "the slice or frame does not exist")
    let start = (frame * sliceCount + k) * height * width
    guard scaling != (1, 0) else { return decode(from: start) }
    // In double precision, rounded once, as nibabel does.
    let stored: [Double] = decode(from: start)
    return stored.map { Float($0 * scaling.slope + scaling.intercept) }
  }

  private func decode<Number: DecodedNumber>(from start: Int) -> [Number] {
    var numbers: [Number] = []
    format.append(height * width, of: voxels.data.bytes, at: start * format.size, stride: format.size, to: &numbers)
    return numbers
  }
}
