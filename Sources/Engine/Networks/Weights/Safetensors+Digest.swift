import Autodiff
import Files

/// The digest of a file's contents, in its metadata. It reveals damage but no forgery, since anybody can compute it.
extension Safetensors {
  package static let digestKey = "blake2b"

  /// The file with the digest of its present contents.
  package var withDigest: Safetensors {
    var file = self
    file.metadata[Self.digestKey] = digest
    return file
  }

  package var hasValidDigest: Bool { metadata[Self.digestKey] == digest }

  private var digest: String {
    var hash = BLAKE2b()
    for (name, tensor) in tensors.sorted(by: { $0.name < $1.name }) {
      hash.update("\(name) \(tensor.shape)\n")
      tensor.buffer.withBytes { hash.update($0) }
    }
    for (name, value) in metadata.sorted(by: { $0.key < $1.key }) where name != Self.digestKey {
      hash.update("\(name) \(value)\n")
    }
    return hash.hexDigest
  }
}
