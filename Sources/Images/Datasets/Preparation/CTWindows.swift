import DatasetSources
import Documents
import Foundation
import Images

/// The display windows that the CT files of a dataset state. Hounsfield units mean the same in every file, whereas a
/// file's window shows what a radiologist was looking for. Different windows could therefore reveal the class, so the
/// most frequent window is applied to all files.
struct CTWindows {
  /// The number of files per window, the most frequent window first. The `window` is `nil` for files that state none.
  private let counts: [(window: DisplayWindow?, count: Int)]

  init(_ entries: [ManifestEntry]) {
    let files = Set(entries.map(\.pixels)).filter(\.isDICOM).flatMap(\.files)
    let headers = GroupedImages.headers(of: files).compactMap(\.self).filter(\.isCT)
    let windows = headers.flatMap { Set($0.frames.map(\.window)) }
    counts = Dictionary(grouping: windows, by: \.self).map { (window: $0, count: $1.count) }.sorted { first, second in
      (second.count, String(reflecting: first.window)) < (first.count, String(reflecting: second.window))
    }
  }

  /// The most frequent window; `nil` unless the windows differ.
  var common: DisplayWindow? {
    counts.count > 1 ? counts.lazy.compactMap(\.window).first : nil
  }

  var note: String? {
    guard let common else { return nil }
    let others = counts.filter { $0.window != common }
    return """
      The CT files state \(counts.count) different windows, which could reveal the class. The most frequent window, \
      \(common), is applied to all files, also in predictions. The next most frequent is \
      \(others[0].window.map { "\($0)" } ?? "no window"), in \(others[0].count.counted("file")). To choose another, \
      set `intensities: {range: [LOW, HIGH]}`.
      """
  }
}
