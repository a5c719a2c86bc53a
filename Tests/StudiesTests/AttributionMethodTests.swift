import Attribution
import Foundation
import Studies
import TestKit
import Testing

@Suite struct AttributionMethodTests {
  @Test func `names are stored`() throws {
    let names = [
      "hirescam", "gradcam", "gradcam_plus_plus", "contrastive_cam", "input_gradient", "gradient_times_input",
    ]
    #expect(AttributionMethodKind.allCases.map(\.rawValue).starts(with: names))
    let results: [AttributionMethodKind: Int] = [.gradcam: 1]
    #expect(String(decoding: try JSONEncoder().encode(results), as: UTF8.self) == #"{"gradcam":1}"#)
    #expect(AttributionMethodKind(rawValue: "unknown") == nil)
  }
}
