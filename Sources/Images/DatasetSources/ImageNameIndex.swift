import Documents

/// Finds the images to which the names in a list or in a table refer.
///
/// A name may lack the extension, and have other capitals and more or fewer leading folders than the path of its image.
package struct ImageNameIndex {
  private let indicesByName: [String: [Int]]
  private var namesByEnding: [ArraySlice<String>: [String]] = [:]

  /// The same for only the longest ending of each name.
  private var namesByPath: [ArraySlice<String>: [String]] = [:]

  package init(_ entries: [ManifestEntry]) {
    indicesByName = Dictionary(grouping: entries.indices) { entries[$0].name }
    for name in entries.map(\.name).uniqued() {
      let endings = Self.endings(of: name)
      for ending in endings { namesByEnding[ending, default: []].append(name) }
      for path in endings.prefix(1) { namesByPath[path, default: []].append(name) }
    }
  }

  /// Returns `a/b/1`, `b/1` and `1` for `a/b/001.png`.
  private static func endings(of name: String) -> [ArraySlice<String>] {
    let components = name.lowercased().split { $0 == "/" || $0 == "\\" }.map(String.init).filter { $0 != "." }
    let normalized = components.dropLast() + components.suffix(1).map(TextNormalization.normalizedID)
    return normalized.indices.map { normalized[$0...] }
  }

  /// Returns the number of different names that each refer to one image.
  func matchCount(of names: [String]) -> Int {
    Set(names).count { (try? indices(of: $0, location: ""))?.isEmpty == false }
  }

  /// Returns the indices of the entries of an image, of which a volume can have several; empty if it is absent.
  /// - Throws: `DatasetError` if the name fits several images.
  package func indices(of name: String, location: @autoclosure () -> String) throws -> [Int] {
    if let indices = indicesByName[name] { return indices }
    let endings = Self.endings(of: name)
    // `dog/1.png` does not refer to `cat/1.png`: one of the two paths must be an ending of the other.
    let all = endings.first.flatMap { namesByEnding[$0] } ?? endings.compactMap { namesByPath[$0] }.first ?? []
    let exact = all.filter { all.count == 1 || !TextNormalization.differInCapitals($0, name) }
    let matches = exact.isEmpty ? all : exact
    guard matches.count > 1 else { return matches.flatMap { indicesByName[$0, default: []] } }
    let names = matches.prefix(2).map(quoted).list("or")
    throw DatasetError(location(), "\(quoted(name)) can be \(names). Add its folder and its extension")
  }
}
