import CZlib
import Foundation

/// Decompresses data in steps of a requested size.
final class Inflater {
  private let input: FileBytes
  private let isGzip: Bool
  private var consumed = 0
  private var isAtEnd = false

  /// A pointer, because zlib stores the address of its state.
  private let stream: UnsafeMutablePointer<z_stream>

  /// - Parameter isGzip: whether the input is one or more gzip members, each with a checksum, instead of raw Deflate.
  init(_ input: FileBytes, isGzip: Bool) throws(ImageFileError) {
    self.input = input
    self.isGzip = isGzip
    stream = .allocate(capacity: 1)
    stream.initialize(to: z_stream())
    // zlib's codes: 15 is the largest window, +16 selects gzip, a negative number raw data.
    let window: Int32 = isGzip ? 15 + 16 : -15
    guard inflateInit2_(stream, window, ZLIB_VERSION, Int32(MemoryLayout<z_stream>.size)) == Z_OK else {
      throw input.failure("no memory to decompress it")
    }
  }

  deinit {
    inflateEnd(stream)
    stream.deallocate()
  }

  /// Returns the next bytes, at most `Limits.inflatedBytes`. Allocates nothing if the input is too short for them.
  func read(_ count: Int) throws(ImageFileError) -> Data {
    // The limit allows for 64 more bytes, since zlib may have buffered input that counts as consumed.
    guard count <= (input.count - consumed + 64) * Limits.deflateRatio else {
      throw input.failure("claims to contain \(count) bytes, more than \(input.count) compressed bytes can hold")
    }
    var output = Data(count: count)
    guard try fill(&output) == count else {
      throw input.failure("expected \(count) more decompressed bytes, found fewer")
    }
    return output
  }

  /// Checks that no data remain, and verifies gzip's checksum.
  func finish() throws(ImageFileError) {
    var more = Data(count: 1)
    guard try fill(&more) == 0 else {
      throw input.failure("expected the end, found more bytes than stated in the header")
    }
    guard consumed == input.count else {
      throw input.failure("expected the end, found \(input.count - consumed) bytes after the compressed data")
    }
  }

  /// Returns the number of bytes written.
  private func fill(_ output: inout Data) throws(ImageFileError) -> Int {
    let size = output.count
    var written = 0
    while written < size, !isAtEnd {
      let (status, read, wrote) = step(&output, from: written)
      consumed += read
      written += wrote
      switch status {
      case Z_STREAM_END: try endMember()
      case Z_OK where read > 0 || wrote > 0: continue
      case Z_OK, Z_BUF_ERROR: throw input.failure("the compressed data are truncated")
      case Z_MEM_ERROR: throw input.failure("no memory to decompress it")
      default: throw input.failure("the compressed data are damaged")
      }
    }
    return written
  }

  private func step(_ output: inout Data, from written: Int) -> (status: Int32, read: Int, wrote: Int) {
    // zlib counts bytes in 32 bits.
    let maxCount = 1 << 30
    // The buffers outlive the call, and zlib gets their sizes.
    return input.data.withUnsafeBytes { source in
      output.withUnsafeMutableBytes { target in
        let from = UnsafeRawBufferPointer(rebasing: source[consumed...].prefix(maxCount))
        let to = UnsafeMutableRawBufferPointer(rebasing: target[written...].prefix(maxCount))
        // zlib does not write to its input, although the C type allows it.
        stream.pointee.next_in = UnsafeMutablePointer(mutating: from.bindMemory(to: UInt8.self).baseAddress)
        stream.pointee.avail_in = UInt32(from.count)
        stream.pointee.next_out = to.bindMemory(to: UInt8.self).baseAddress
        stream.pointee.avail_out = UInt32(to.count)
        let status = inflate(stream, Z_NO_FLUSH)
        return (status, from.count - Int(stream.pointee.avail_in), to.count - Int(stream.pointee.avail_out))
      }
    }
  }

  /// Continues with the next gzip member, if there is one. Zeros may follow the last member.
  private func endMember() throws(ImageFileError) {
    if isGzip {
      if input.hasBytes([0x1F, 0x8B], at: consumed) {
        guard inflateReset(stream) == Z_OK else { throw input.failure("no memory to decompress it") }
        return
      }
      if input.data.dropFirst(consumed).allSatisfy({ $0 == 0 }) { consumed = input.count }
    }
    isAtEnd = true
  }
}

func crc32Checksum(_ data: Data) -> UInt32 {
  // The buffer outlives the call, and zlib gets its size.
  data.withUnsafeBytes { bytes in
    UInt32(truncatingIfNeeded: crc32_z(0, bytes.bindMemory(to: UInt8.self).baseAddress, bytes.count))
  }
}
