import DatasetSources
import Documents

extension DatasetSettings {
  /// Returns the lines of a study file, such as `masks: auto`, of which each would give the images masks.
  /// - Parameter searchesAnnotations: whether the folder has files that may be annotations. Reading all takes a while.
  package func linesForUnusedMasks(searchesAnnotations: Bool) -> [String] {
    guard maskSearch == nil, let root = source.layout?.root, let reading = try? DatasetReading(self, name: "") else {
      return []
    }
    let masked = (reading.withMaskFiles() ?? reading).withAnnotations {
      searchesAnnotations ? (try? ReadingFinder(folder: root).annotations) ?? [] : []
    }
    return masked.map(\.settings).filter { $0 != self }.map { settings in
      settings.annotations.map { "annotations: \(YAMLText.scalar($0))" }
        ?? "masks: \(YAMLText.scalar(settings.maskFolder ?? "auto"))"
    }
  }
}
