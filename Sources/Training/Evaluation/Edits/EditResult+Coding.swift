/// Workers send the examples in the compressed form of `TrialExamples` instead.
extension EditResult: Codable {
  private enum CodingKeys: CodingKey {
    case versions, obstacle
  }

  package init(from decoder: any Decoder) throws {
    let values = try decoder.container(keyedBy: CodingKeys.self)
    versions = try values.decode([String: EditedPredictions].self, forKey: .versions)
    obstacle = try values.decodeIfPresent(Edit.Obstacle.self, forKey: .obstacle)
  }

  package func encode(to encoder: any Encoder) throws {
    var values = encoder.container(keyedBy: CodingKeys.self)
    try values.encode(versions, forKey: .versions)
    try values.encodeIfPresent(obstacle, forKey: .obstacle)
  }
}
