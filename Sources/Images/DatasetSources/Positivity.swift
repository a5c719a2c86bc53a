/// How clearly the name of a class denotes a finding, such as a disease or a defect.
///
/// No list has all diseases, but there are few words for their absence. An unknown name therefore ranks above these.
enum Positivity: Comparable {
  /// `normal`, `no_tumor` or `tumor_free`.
  case absent

  /// `negative`, `non_tumor` or `other`, which exclude one finding, and perhaps not all.
  case excluded

  /// `benign`, which is a finding only beside its absence.
  case harmless

  /// `non_small_cell_carcinoma`, `carcinoma_no_special_type` or `not_healthy`, whose negation may leave a finding.
  case negated

  /// `glaucoma` or `cat`.
  case unknown

  case finding

  /// - Parameter other: the name of the other class, which this one may negate, as `nondemented` does.
  init(of name: String, beside other: String) {
    let words = Self.words(of: name)
    let stems = Self.findingStems + [Self.words(of: other).joined()].filter { !$0.isEmpty }
    let prefixes = ["no", "non", "not", "un"].filter { prefix in
      stems.contains { words.joined().hasPrefix(prefix + $0) }
    }

    func has(_ list: Set<String>) -> Bool {
      !list.isDisjoint(with: words + prefixes)
    }

    // A negation after a finding may only describe it, and a leading `free` is that of `free_fluid`.
    let isInside = words.drop { !Self.isFinding($0) }.dropLast().contains(where: Self.negations.contains)
    let isAmbiguous = has(Self.negations) && (has(Self.normalWords) || isInside || words.first == "free")
    let negatesFinding = words.count == 2 && words[0] == "non" && Self.isFinding(words[1])
    if Self.namesOfTheRest.contains(words.joined()) || negatesFinding {
      self = .excluded
    } else if has(Self.partialNegations) || isAmbiguous {
      self = .negated
    } else if has(Self.negations) || has(Self.normalWords) {
      self = .absent
    } else if has(["benign"]) {
      self = .harmless
    } else {
      self = words.contains(where: Self.isFinding) ? .finding : .unknown
    }
  }

  private static func isFinding(_ word: String) -> Bool {
    findingStems.contains(where: word.hasPrefix)
  }

  private static func words(of name: String) -> [String] {
    // Capitals separate the words of `CancerFree`, but not those of `AbNormal`.
    let spaced = name.replacing(/\p{L}(?=\p{Lu}\p{Ll})/) { "\($0.output) " }.lowercased()
    return spaced.replacing(/\bab.normal/, with: "abnormal").split { !$0.isLetter }.map(String.init)
  }

  private static let negations: Set = ["absent", "free", "no", "not", "without"]
  private static let partialNegations: Set = ["neg", "negative", "non", "un"]

  /// Whole names of all that is not the other class. As words, they say nothing, as in `abnormal_other`.
  private static let namesOfTheRest: Set = ["background", "neg", "negative", "other", "others"]

  private static let normalWords: Set = [
    "clean", "control", "controls", "good", "health", "healthy", "intact", "none", "nor", "normal", "normals", "ok",
  ]

  /// The beginnings of English words for a finding. `fractur` matches `fracture` and `fractured`.
  private static let findingStems = [
    "abnormal", "affected", "bad", "broken", "cancer", "carcinoma", "case", "covid", "crack", "damage", "defect",
    "disease", "fail", "fake", "fault", "fractur", "ill", "infect", "lesion", "malignan", "melanoma", "patholog",
    "pneumonia", "positive", "sick", "tumor", "tumour", "yes",
  ]
}
