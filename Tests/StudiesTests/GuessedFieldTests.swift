import Studies
import Testing

@Suite struct GuessedFieldTests {
  @Test func `guess defines its name, columns and placeholders, whatever its paths say`() {
    let text = """
      data:
        images: "{label}/{patient}_*.png"  # a guess
        table: "split: patients.csv"  # a guess
        columns: {mask: "patient: id"}  # a guess
        positive: b  # checked
      """
    #expect(
      GuessedField.all(in: text).map(\.subjects) == [["images", "label", "patient"], ["table"], ["columns", "mask"]])
  }
}
