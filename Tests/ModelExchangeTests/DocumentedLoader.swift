import TestKit
import Testing

/// The code in the manual that loads an exported model with PyTorch.
enum DocumentedLoader {
  static func code() throws -> String {
    let blocks = try DocumentationPage(named: "exporting").code(in: "python").map(\.text)
    return try #require(blocks.first { $0.contains("load_state_dict") })
  }
}
