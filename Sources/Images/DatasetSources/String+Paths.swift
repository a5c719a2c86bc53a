extension String {
  var withTrailingSlash: String { hasSuffix("/") ? self : self + "/" }

  /// The part of a path before its last slash; empty if it has none.
  var parentFolder: String { lastIndex(of: "/").map { String(self[..<$0]) } ?? "" }
}
