import COpenSSL
import CSodium
import Foundation

/// A hash function that is updated with data in several parts.
package protocol HashFunction {
  init()

  mutating func update(_ bytes: UnsafeRawBufferPointer)

  /// The digest, which has 32 bytes. Reading it finishes the calculation, so read it once, after the last update.
  var digest: [UInt8] { get }
}

extension HashFunction {
  package var hexDigest: String { digest.hexDigits }

  package mutating func update(_ text: String) {
    var text = text
    text.withUTF8 { update(UnsafeRawBufferPointer($0)) }
  }

  /// Adds data to the hash without copying it, since it may be a memory-mapped file.
  package mutating func update(_ data: Data) {
    data.withUnsafeBytes { update($0) }
  }
}

extension [UInt8] {
  /// Two lowercase hexadecimal digits per byte.
  package var hexDigits: String {
    var digits = [UInt8](repeating: 0, count: 2 * count + 1)
    sodium_bin2hex(&digits, digits.count, self, count)
    return String(decoding: digits[..<(2 * count)], as: UTF8.self)
  }
}

/// SHA-256, for digests that other tools compute too: of datasets, weights, and scripts in content security policies.
/// OpenSSL uses the CPU's instructions for it, which libsodium does not.
package final class SHA256: HashFunction {
  private let context = EVP_MD_CTX_new()

  package init() {
    let status = EVP_DigestInit_ex(context, EVP_sha256(), nil)
    precondition(status == 1, "OpenSSL has no SHA-256")
  }

  deinit {
    EVP_MD_CTX_free(context)
  }

  package func update(_ bytes: UnsafeRawBufferPointer) {
    EVP_DigestUpdate(context, bytes.baseAddress, bytes.count)
  }

  package var digest: [UInt8] {
    var hash = [UInt8](repeating: 0, count: 32)
    EVP_DigestFinal_ex(context, &hash, nil)
    return hash
  }
}

/// BLAKE2b with 256 bits, like `b2sum -l 256`, for digests that only heatsweep compares.
package final class BLAKE2b: HashFunction {
  private static let size = 32

  /// An opaque pointer, since Swift does not import C types with an alignment of 64 bytes.
  private let state = OpaquePointer(
    UnsafeMutableRawPointer.allocate(byteCount: crypto_generichash_statebytes(), alignment: 64))

  package init() {
    _ = sodium_init()
    crypto_generichash_init(state, nil, 0, Self.size)
  }

  /// Creates the hash of some bytes.
  package convenience init(_ bytes: UnsafeRawBufferPointer) {
    self.init()
    update(bytes)
  }

  deinit {
    UnsafeMutableRawPointer(state).deallocate()
  }

  package func update(_ bytes: UnsafeRawBufferPointer) {
    let start = bytes.baseAddress?.assumingMemoryBound(to: UInt8.self)
    crypto_generichash_update(state, start, UInt64(bytes.count))
  }

  package var digest: [UInt8] {
    var hash = [UInt8](repeating: 0, count: Self.size)
    crypto_generichash_final(state, &hash, hash.count)
    return hash
  }
}

package func blake2b(_ data: Data) -> String {
  var hash = BLAKE2b()
  hash.update(data)
  return hash.hexDigest
}

package func sha256(_ data: Data) -> String {
  var hash = SHA256()
  hash.update(data)
  return hash.hexDigest
}

/// Returns the SHA-256 digest of the concatenated parts, as 64 hexadecimal digits.
package func sha256(_ parts: [[UInt8]]) -> String {
  let hash = SHA256()
  for part in parts {
    part.withUnsafeBytes { hash.update($0) }
  }
  return hash.hexDigest
}

package func sha256(_ bytes: some Sequence<UInt8>) -> String {
  sha256([Array(bytes)])
}
