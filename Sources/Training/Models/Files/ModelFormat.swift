import Networks

/// The format of the files in which heatsweep stores trained models: those in a study's directory, and exported ones.
package enum ModelFormat {
  /// The version that this program writes. Files with any other version are refused.
  ///
  /// Raise it only if a stored model could no longer be read, or would give other predictions. A change in how models
  /// are trained does not affect it. `FormatVersionTests` notices most such changes.
  package static let version = "6"

  /// The key of the version in the metadata of a file.
  package static let key = "heatsweep_format_version"

  /// Throws `WeightsError` unless the metadata of a file that heatsweep has written state the present version.
  /// - Parameter name: the name of the file, for the message.
  package static func check(_ metadata: [String: String], of name: String) throws {
    guard metadata[key] != version else { return }
    let found = metadata[key].flatMap { Int($0) }.map { "format version \($0)" } ?? "no format version"
    throw WeightsError(
      """
      \(name): the model has \(found), and this heatsweep reads only version \(version); use the heatsweep that \
      wrote it, or train it again
      """)
  }
}
