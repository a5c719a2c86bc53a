import Cues
import Foundation
import Images
import Testing

@Suite struct CuePageTests {
  @Test func `data of the page cannot end its script element`() throws {
    let planted = try PlantedCue(moves: false)
    let file = CueFile(
      study: "a", models: ["m"], classes: ["</script>", "b"], learnedFraction: 1,
      cues: try CueSearch(planted.sets, planted.models, planted.groups, seed: 1).run(), groups: planted.groups)
    let json = try embeddableJSON(
      CuePageData(file, planted.sets, command: "heatsweep shortcuts '</script>'", isServed: false))
    #expect(!json.contains("<"))
    let object = try #require(try JSONSerialization.jsonObject(with: Data(json.utf8)) as? [String: Any])
    #expect(object["command"] as? String == "heatsweep shortcuts '</script>'")
    #expect((object["cues"] as? [[String: Any]])?.count == file.cues.count && !file.cues.isEmpty)
  }
}
