import DatasetSources
import Documents

extension DatasetSettings {
  /// Returns alternative lines for the study file, such as `masks: auto`, each of which would give the images masks.
  /// - Parameter searchesAnnotations: whether to also search the folder for annotation files, which is slow.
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
