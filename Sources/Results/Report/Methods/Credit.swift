import Attribution
import Mitigations

/// The source of a method, as reports and the manual state it.
package struct Credit {
  /// A citation in parentheses, after a space. It is empty unless the method is as published, since a plain citation
  /// would attribute a variant to the authors of the original.
  package let citation: String

  /// See `NamedLoss.origin`.
  package let origin: String?

  fileprivate init(reference: String?, origin: String?) {
    citation = if let reference, origin == nil { " (\(Reference(reference).citation))" } else { "" }
    self.origin = origin
  }

  /// Returns `definition` followed by the citation, a period, and the `origin` if there is one.
  package func appended(to definition: String) -> String {
    "\(definition)\(citation)." + (origin.map { " \($0)" } ?? "")
  }
}

extension MitigationKind {
  package var credit: Credit { Credit(reference: reference, origin: origin) }
}

extension AttributionMethodKind {
  package var credit: Credit { Credit(reference: reference, origin: type.origin) }
}

extension Quantity {
  package var credit: Credit { Credit(reference: reference, origin: origin) }
}
