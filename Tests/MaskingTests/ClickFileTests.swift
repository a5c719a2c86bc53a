import Foundation
import Masking
import Testing

@Suite struct ClickFileTests {
  @Test func `clicks stay on their images when images are added and removed`() throws {
    let url = URL.temporaryDirectory.appending(path: "clicks-\(UUID().uuidString).json")
    defer { try? FileManager.default.removeItem(at: url) }

    func positions(among names: [String]) throws -> [Int] {
      try ClickFile(at: url, imageNames: names).clicks.map(\.image)
    }

    var file = try ClickFile(at: url, imageNames: ["b", "c", "d"])
    try file.write([0, 2].map { ObjectMasks.Click(image: $0, row: 0.5, column: 0.25, isObject: true) })
    #expect(try positions(among: ["a", "b", "c", "d"]) == [1, 3])

    // The click on the missing image survives a write.
    file = try ClickFile(at: url, imageNames: ["d"])
    #expect(file.clicks == [ObjectMasks.Click(image: 0, row: 0.5, column: 0.25, isObject: true)])
    try file.write([])
    #expect(try positions(among: ["a", "b", "c", "d"]) == [1])
  }
}
