import CNIfTI
import Foundation

/// Writes NIfTI-1 files with a fraction per voxel, which is stored in 8 bits.
package struct NIfTIWriter: Sendable {
  private let header: Data

  /// Takes the extents and the position from the header of another file, and none of its texts.
  init(onVoxelsOf original: nifti_1_header) {
    var fields = nifti_1_header()
    (fields.dim, fields.pixdim, fields.xyzt_units) = (original.dim, original.pixdim, original.xyzt_units)
    (fields.qform_code, fields.sform_code) = (original.qform_code, original.sform_code)
    (fields.quatern_b, fields.quatern_c, fields.quatern_d) = (
      original.quatern_b, original.quatern_c, original.quatern_d
    )
    (fields.qoffset_x, fields.qoffset_y, fields.qoffset_z) = (
      original.qoffset_x, original.qoffset_y, original.qoffset_z
    )
    (fields.srow_x, fields.srow_y, fields.srow_z) = (original.srow_x, original.srow_y, original.srow_z)
    fields.sizeof_hdr = Int32(NIfTIHeader.size)
    fields.datatype = Int16(DT_UINT8)
    fields.bitpix = 8
    fields.vox_offset = Float(NIfTIHeader.minOffset)
    fields.scl_slope = 1 / 255
    fields.cal_max = 1
    // The header ends with its magic text. The structure has no padding, so that its bytes are those of the file.
    header = withUnsafeBytes(of: fields) { Data($0.dropLast(4)) } + Data("n+1\0\0\0\0\0".utf8)
  }

  /// Fails if an extent is too large for the format.
  /// - Parameter placement: the vectors from a voxel to its neighbors in the next column, row and slice, and then the
  ///   position of the first voxel, in the space of `VoxelAffine`; `nil` if they are unknown.
  package init?(columns: Int, rows: Int, slices: Int, placement: [SIMD3<Double>]?) {
    guard max(columns, rows, slices) <= Int16.max else { return nil }
    var fields = nifti_1_header()
    fields.dim = (3, Int16(columns), Int16(rows), Int16(slices), 1, 1, 1, 1)
    let distances = placement?.map { Float($0.length) } ?? [1, 1, 1]
    fields.pixdim = (1, distances[0], distances[1], distances[2], 0, 0, 0, 0)
    if let vectors = placement?.map(SIMD3<Float>.init) {
      let matrix = (0..<3).map { (vectors[0][$0], vectors[1][$0], vectors[2][$0], vectors[3][$0]) }
      (fields.srow_x, fields.srow_y, fields.srow_z) = (matrix[0], matrix[1], matrix[2])
      fields.sform_code = Int16(NIFTI_XFORM_SCANNER_ANAT)
      fields.xyzt_units = CChar(NIFTI_UNITS_MM)
    }
    self.init(onVoxelsOf: fields)
  }

  /// - Parameter levels: for each voxel, with i as the fastest axis, its fraction times 255.
  package func file(levels: [UInt8]) -> Data {
    header + Data(levels)
  }
}
