import Foundation
import Images
import Randomness
import Testing

extension EndToEndTests {
  @Suite struct UnusedLabelFileTests {
    @Test func `files that may hold labels are named until the study uses them`() throws {
      let sandbox = try StudySandbox()
      var random = RandomGenerator(seed: 1)
      for number in 0..<24 {
        let folder = sandbox.root.appending(path: "photos/\(["east", "west"][number / 12])")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        let pixels = (0..<32 * 32).map { _ in UInt8(random.uniform(below: 256)) }
        try PNGWriter.encode(pixels, width: 32, height: 32, as: .gray).write(
          to: folder.appending(path: "x\(number).png"))
      }
      try sandbox.write("id,tumor\n" + (0..<24).map { "\($0),\($0 % 2)\n" }.joined(), to: "photos/metadata.csv")
      for name in ["photos/east/grades.xlsx", "photos/README.txt", "budget.csv"] {
        try sandbox.write("text", to: name)
      }

      func warnings(_ data: String) throws -> String {
        let model = "{layers: [conv 3x3x4, global average, dense 2]}"
        let study = "{name: a, model: \(model), arms: [{name: baseline}], experiments: [{name: a, data: {\(data)}}]}"
        try sandbox.write(study, to: "study.yaml")
        return try sandbox.succeed("check", "study.yaml").output
      }

      let unused = try warnings("folder: photos")
      #expect(
        unused.contains(": `metadata.csv` and `east/grades.xlsx` in ") && unused.contains("`table: "), "\(unused)")
      let used = try warnings("images: 'photos/*/x{id}.png', table: photos/metadata.csv, columns: {label: tumor}")
      #expect(used.contains("files: east/grades.xlsx\n"), "\(used)")
    }
  }
}
