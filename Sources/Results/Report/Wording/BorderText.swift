/// The sentences that say what the swap test of the border shows, and what it does not.
enum BorderText {
  static let meaning = "That is a shortcut, unless the border shows what is being classified, as in histology."
  static let limit = "A model that ignores the border may still use other shortcuts, such as the scanner’s contrast."

  static func spreadEvidence(usedBy subject: String) -> String {
    """
    \(subject) finds the same evidence in the border as in the center. Only an external test set tells whether it \
    comes from the tissue or from the scanner.
    """
  }
}
