import Foundation

extension String {
  /// Returns the definition of a method as a sentence that credits its source.
  /// - Parameters:
  ///   - reference: starts with the surnames and initials of the authors, and the year in parentheses.
  ///   - origin: see `NamedLoss.origin`. It takes the place of the citation, which would attribute a variant to the
  ///     authors of the original.
  func crediting(_ reference: String?, origin: String?) -> String {
    if let origin { return "\(self). \(origin)" }
    guard let parts = reference?.components(separatedBy: " (") else { return "\(self)." }
    let surnames = parts[0].components(separatedBy: ", ").enumerated().filter { $0.offset % 2 == 0 }.map(\.element)
    let authors = surnames.count > 2 ? "\(surnames[0]) et al." : surnames.joined(separator: " and ")
    return "\(self) (\(authors), \(parts[1].prefix(4)))."
  }
}
