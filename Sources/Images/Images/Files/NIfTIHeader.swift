import CNIfTI
import Foundation

/// The header of a NIfTI-1 file, whose fields are checked one by one.
///
/// libnifti supplies the layout, the byte order and the geometry. Its own reader is not used, since it repairs invalid
/// fields silently, and reports errors only on standard error.
struct NIfTIHeader {
  /// The size of the header in bytes.
  static let size = MemoryLayout<nifti_1_header>.size

  private static let nifti2Size = 540

  private static let advice = ". Convert it, for example with `nib-convert --image-type Nifti1Image IN OUT.nii.gz`"

  /// The smallest offset of the voxels, in bytes.
  static let minOffset = 352

  let isBigEndian: Bool
  private let bytes: FileBytes

  /// The fields of the header, in the byte order of this machine.
  let fields: nifti_1_header

  /// - Parameter bytes: the file, or at least its first 348 bytes.
  init(_ bytes: FileBytes) throws(ImageFileError) {
    guard bytes.count >= Self.size else { throw bytes.failure("expected a NIfTI-1 file, found \(bytes.count) bytes") }
    // The load is safe: the bytes suffice for the header, and any bits are valid in its fields.
    var fields = bytes.data.withUnsafeBytes { $0.loadUnaligned(as: nifti_1_header.self) }
    // The first field is the header's size, in the file's byte order.
    let sizes = [fields.sizeof_hdr.littleEndian, fields.sizeof_hdr.bigEndian].map { Int($0) }
    guard sizes.contains(Self.size) else {
      if sizes.contains(Self.nifti2Size) {
        throw bytes.unsupported("expected a NIfTI-1 file, found NIfTI-2\(Self.advice)")
      }
      throw bytes.failure("expected a NIfTI-1 file, found other contents")
    }
    let magic = String(cArray: fields.magic)
    guard magic == "n+1" else {
      guard magic == "ni1" else { throw bytes.failure("expected a NIfTI-1 file, found other contents") }
      throw bytes.unsupported("expected a NIfTI-1 file, found one half of a pair .hdr, .img\(Self.advice)")
    }
    isBigEndian = sizes[1] == Self.size
    if fields.sizeof_hdr != Self.size { heatsweep_nifti_swap(&fields) }
    self.bytes = bytes
    self.fields = fields
  }

  /// The distances of voxels along i, j and k, in the file's units. In older files, their signs encode the orientation.
  private var distances: [Double] {
    [fields.pixdim.1, fields.pixdim.2, fields.pixdim.3].map { Double(abs($0)) }
  }

  /// `dim`: the number of dimensions, then the extent of each.
  func extents() throws(ImageFileError) -> [Int] {
    let dim = fields.dim
    let count = Int(dim.0)
    // Up to 7 are valid if all dimensions after the fourth have one voxel, which is checked below.
    guard (2...7).contains(count) else { throw bytes.failure("expected 2 to 4 dimensions (dim[0]), found \(count)") }
    let extents = [dim.1, dim.2, dim.3, dim.4, dim.5, dim.6, dim.7].prefix(count).map { Int($0) }
    guard extents.allSatisfy({ $0 >= 1 }) else {
      throw bytes.failure("expected at least one voxel along each dimension (dim), found \(extents)")
    }
    guard extents.dropFirst(4).allSatisfy({ $0 == 1 }) else {
      throw bytes.failure("expected at most 4 dimensions with more than one voxel (dim), found \(extents)")
    }
    // The product of four factors of 15 bits fits in 60 bits.
    guard extents.reduce(1, *) <= Limits.elements else {
      throw bytes.failure("expected at most \(Limits.elements) voxels (dim), found \(extents)")
    }
    return Array((extents + [1, 1]).prefix(4))
  }

  /// Returns the distances between voxels in millimeters, from the field `pixdim`.
  func spacing(_ extents: [Int]) throws(ImageFileError) -> (x: Double, y: Double, z: Double) {
    // The lowest three bits are the unit of space. Millimeters are the default.
    let scale: Double =
      switch Int32(fields.xyzt_units & 7) {
      case NIFTI_UNITS_METER: 1000
      case NIFTI_UNITS_MICRON: 0.001
      default: 1
      }
    var spacing = [Double](repeating: 1, count: 3)
    for (index, distance) in distances.prefix(Int(fields.dim.0)).enumerated() {
      let isKnown = distance.isFinite && distance > 0
      guard isKnown || extents[index] == 1 else {
        throw bytes.failure("expected a positive voxel distance (pixdim[\(index + 1)]), found \(distance)")
      }
      if isKnown { spacing[index] = distance * scale }
    }
    return (spacing[0], spacing[1], spacing[2])
  }

  /// Returns the kind of number that the field `datatype` states.
  func kind() throws(ImageFileError) -> NumberFormat.Kind {
    let kinds: [Int32: NumberFormat.Kind] = [
      DT_UINT8: .uint8, DT_INT8: .int8, DT_UINT16: .uint16, DT_INT16: .int16, DT_UINT32: .uint32, DT_INT32: .int32,
      DT_UINT64: .uint64, DT_INT64: .int64, DT_FLOAT32: .float32, DT_FLOAT64: .float64,
    ]
    let type = Int32(fields.datatype)
    guard let kind = kinds[type] else {
      throw bytes.unsupported("expected integers of 8 to 64 bits or floats of 32 or 64 bits (datatype), found \(type)")
    }
    return kind
  }

  /// `vox_offset`, a float: beyond 2^24 it does not represent every integer.
  func offset() throws(ImageFileError) -> Int {
    let offset = Double(fields.vox_offset)
    guard offset >= Double(Self.minOffset), offset <= 0x1p24, offset == offset.rounded() else {
      throw bytes.failure("expected a voxel offset of at least \(Self.minOffset) (vox_offset), found \(offset)")
    }
    return Int(offset)
  }

  /// `scl_slope` and `scl_inter`. A slope of zero, NaN or infinity means no scaling, as in nibabel.
  func scaling() throws(ImageFileError) -> (slope: Double, intercept: Double) {
    let slope = Double(fields.scl_slope)
    let intercept = Double(fields.scl_inter)
    guard slope != 0, slope.isFinite else { return (1, 0) }
    guard intercept.isFinite else { throw bytes.failure("expected a finite number (scl_inter), found \(intercept)") }
    return (slope, intercept)
  }

  /// `sform` if its code is set, else `qform`; `nil` if no code is set or the numbers are no valid position.
  var affine: VoxelAffine? { fields.sform_code > 0 ? sform : qform }

  /// The axis, 0 to 2 for i to k, along which the slices were acquired: k, unless the voxels are at least twice as long
  /// along another axis as along the other two, or a single slice lies across another axis. Programs that reorient
  /// volumes change the order of their axes.
  func sliceAxis(_ extents: [Int]) -> Int {
    guard affine != nil else { return 2 }
    let flatAxes = (0..<3).filter { extents[$0] == 1 }
    guard flatAxes.isEmpty else { return flatAxes.count == 1 ? flatAxes[0] : 2 }
    let distances = distances
    // The factor allows for rounding.
    return (0..<2).first { distances[$0] > 1.99 * max(distances[1 - $0], distances[2]) } ?? 2
  }

  /// Returns the orientation of the slices along `sliceAxis`; `nil` if the header states none.
  func orientation(_ extents: [Int]) -> SliceOrientation? {
    guard var steps = affine?.steps else { return nil }
    steps.append(steps.remove(at: sliceAxis(extents)))
    return SliceOrientation(steps: steps)
  }

  /// Returns a clause for each way in which the fields contradict each other, which says what is used.
  func contradictions(_ extents: [Int]) -> [String] {
    guard let affine else {
      guard fields.sform_code > 0 || fields.qform_code > 0 else { return [] }
      return ["its \(fields.sform_code > 0 ? "sform" : "qform") has a code but is invalid, and no position is used"]
    }
    guard fields.sform_code > 0 else { return [] }

    func text(_ numbers: [Double], separator: String) -> String {
      numbers.map { String(format: "%.4g", $0) }.joined(separator: separator)
    }

    var clauses: [String] = []
    let axes = (0..<3).filter { extents[$0] > 1 }
    if let qform {
      // The two may refer to different spaces, such as those of the scanner and of an atlas, at a small angle.
      if axes.contains(where: { VoxelAffine.cosine(affine.steps[$0], qform.steps[$0]) < 0.9 }) {
        let codes = [qform, affine].map { SliceOrientation(steps: $0.steps)?.axisCodes ?? "?" }
        clauses.append("qform (\(codes[0])) and sform (\(codes[1])) state different directions, and the sform is used")
      } else if fields.qform_code == fields.sform_code, (affine.origin - qform.origin).length > affine.spacing.rows {
        let origins = [qform, affine].map { text([$0.origin.x, $0.origin.y, $0.origin.z], separator: ", ") }
        clauses.append("qform (\(origins[0])) and sform (\(origins[1])) state different origins, and the sform is used")
      }
    }
    if axes.contains(where: { abs(affine.steps[$0].length / distances[$0] - 1) > 0.01 }) {
      let sizes = [distances, affine.steps.map(\.length)].map { text($0, separator: " x ") }
      clauses.append("pixdim (\(sizes[0])) and sform (\(sizes[1])) state different spacings, and pixdim is used")
    }
    return clauses
  }

  private var sform: VoxelAffine? {
    let rows = [fields.srow_x, fields.srow_y, fields.srow_z]
    return Self.affine(rows: rows.map { SIMD4<Double>(SIMD4<Float>($0.0, $0.1, $0.2, $0.3)) })
  }

  private var qform: VoxelAffine? {
    guard fields.qform_code > 0 else { return nil }
    // A dimension of one voxel may have no distance, but it has a direction.
    let steps = distances.map { $0 > 0 && $0.isFinite ? $0 : 1 }
    var matrix = [Double](repeating: 0, count: 12)
    var header = fields
    heatsweep_nifti_qform(&header, steps, &matrix)
    return Self.affine(rows: [matrix[0..<4], matrix[4..<8], matrix[8..<12]].map { SIMD4($0) })
  }

  private static func affine(rows: [SIMD4<Double>]) -> VoxelAffine? {
    let columns = (0..<4).map { column in SIMD3(rows[0][column], rows[1][column], rows[2][column]) }
    return VoxelAffine(steps: Array(columns.prefix(3)), origin: columns[3])
  }
}
