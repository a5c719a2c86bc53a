import Networks

/// The format of the files in which heatsweep stores trained models: those in a study's directory, and exported ones.
package enum ModelFormat {
  /// The oldest version that is read.
  private static let firstVersion = 300

  /// The version that this program writes. It reads all versions since `firstVersion`, with the same predictions.
  ///
  /// Raise it if an earlier program could not read a new file, or would predict something else with it. A change in how
  /// models are trained does not affect it.
  package static let version = 303

  /// The key of the version in the metadata of a file.
  package static let key = "heatsweep_format_version"

  /// Throws `WeightsError` unless this program reads the version in the metadata of a file that heatsweep has written.
  /// - Parameter name: the name of the file, for the message.
  package static func check(_ metadata: [String: String], of name: String) throws {
    let found = metadata[key].flatMap { Int($0) } ?? 0
    guard found >= firstVersion else {
      throw WeightsError("\(name): is not a model of heatsweep 3.0 or later; train it again")
    }
    guard found <= version else {
      throw WeightsError(
        """
        \(name): is from a newer heatsweep (model format \(found)), and this one reads up to format \(version); \
        upgrade heatsweep
        """)
    }
  }
}
