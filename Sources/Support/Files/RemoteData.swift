import Foundation

/// Data of the coordinator that a worker on another machine copies, such as images or pretrained weights. Workers that
/// share the coordinator's output directory read the study's own files instead.
public struct RemoteData {
  /// Passes the bytes that follow those of an interrupted transfer to `receive`, in parts and in order.
  public typealias Transfer = (_ received: Data, _ receive: (Data) -> Void) throws -> Void

  /// BLAKE2b, to find out whether this machine already has the same data.
  public let digest: String

  /// In bytes.
  public let size: Int

  /// The bytes are valid only if it throws no error.
  public let transfer: Transfer

  public init(digest: String, size: Int, transfer: @escaping Transfer) {
    self.digest = digest
    self.size = size
    self.transfer = transfer
  }

  /// The data in memory.
  public func contents() throws -> Data {
    var contents = Data(capacity: size)
    try transfer(Data()) { contents.append($0) }
    return contents
  }
}
