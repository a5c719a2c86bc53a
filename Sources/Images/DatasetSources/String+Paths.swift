extension String {
  var withTrailingSlash: String { hasSuffix("/") ? self : self + "/" }

  /// The path without the slashes at its end, which shells add to folders. The root keeps its slash.
  package var withoutTrailingSlash: String { count > 1 && hasSuffix("/") ? parentFolder.withoutTrailingSlash : self }

  /// The part of a path before its last slash; empty if it has none.
  package var parentFolder: String { lastIndex(of: "/").map { String(self[..<$0]) } ?? "" }
}
