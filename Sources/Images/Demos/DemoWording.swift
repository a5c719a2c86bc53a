import Foundation

/// Phrases that the descriptions of several demos share.
enum DemoWording {
  static let withoutShortcut = "without a shortcut: the accuracy that a perfect mitigation would reach."

  static func percent(_ fraction: Double) -> String {
    String(format: "%.4g\u{A0}%%", fraction * 100)
  }
}
