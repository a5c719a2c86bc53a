import Foundation

extension JSONDecoder {
  /// Returns the value in a file; `nil` only if the file does not exist.
  /// - Parameter fix: the advice for a damaged file, as a clause.
  /// - Throws: `HeatsweepError` if the file cannot be read, or is damaged.
  package func decodeIfPresent<Value: Decodable>(_ type: Value.Type, at file: URL, fix: String) throws -> Value? {
    guard FileManager.default.fileExists(atPath: file.path) else { return nil }
    do {
      return try decode(type, from: Data(contentsOf: file))
    } catch is DecodingError {
      throw HeatsweepError("\(file.path): the file is damaged; \(fix)")
    } catch {
      throw HeatsweepError("\(file.path): cannot read the file: \(reason(of: error))")
    }
  }
}
