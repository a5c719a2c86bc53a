import Foundation

/// The main memory that a worker needs for itself, in bytes. Files that all workers map do not count.
package struct WorkerMemory: Sendable, Equatable {
  /// The fraction of a machine's memory that its workers get. The rest is for the coordinator and the page cache.
  private static let usableFraction = 0.8

  package let withCPU: Double
  package let withGPU: Double

  /// By default, any number of workers fits.
  package init(withCPU: Double = 0, withGPU: Double = 0) {
    self.withCPU = withCPU
    self.withGPU = withGPU
  }

  /// Returns how many of some workers fit into a machine's memory, but at least one.
  /// - Returns: the number and, if the memory is too small for all, a clause that says so.
  package func fitting(_ count: Int, usingGPU: Bool, into total: Int) -> (count: Int, note: String?) {
    let bytes = usingGPU ? withGPU : withCPU
    let usable = Self.usableFraction * Double(total)
    guard bytes * Double(count) > usable else { return (count, nil) }
    let fitting = max(Int(usable / bytes), 1)
    let need = String(format: "about %.1f GB of the %.1f GB of memory", bytes / 1e9, Double(total) / 1e9)
    guard bytes <= usable else {
      return (1, "one worker needs \(need), and may be killed; lower `batch_size` or the `size` of the images")
    }
    return (fitting, "\(fitting) of \(count) possible workers, since each needs \(need)")
  }
}
