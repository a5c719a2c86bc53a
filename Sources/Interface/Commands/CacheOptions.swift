import Application
import ArgumentParser

/// The location and size of the cache for preprocessed images and features of frozen layers.
struct CacheOptions: ParsableArguments {
  @Option(
    help: .value(
      "directory",
      """
      Cache directory for preprocessed images, features of frozen layers, and weights from the coordinator (default: \
      $HEATSWEEP_CACHE, or ~/.cache/heatsweep).
      """))
  var cache: String?

  @Option(
    name: .customLong("cache-limit"),
    help: .value(
      "gigabytes", "Maximum size of the cache without the prepared images, in GB (default: 8); 0 disables the cache."))
  var limit: Double?

  var settings: CacheSettings { CacheSettings(path: cache, limit: limit) }

  func validate() throws {
    try withUsageErrors(settings.validate)
  }
}
