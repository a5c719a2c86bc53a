extension Edit {
  /// The reason why the metrics of an edit are missing, or say less than they seem to.
  ///
  /// It is an enum instead of a string, so that a worker cannot inject its own text into the study's findings.
  package enum Obstacle: String, Codable, Sendable {
    case fewMasks, missedArtifacts, hiddenObjects, missedShortcut, noRegions, relatedObjects, uncheckedObjects

    /// Most of the regions that should mark objects are nearly empty, cover nearly the whole image, or are scattered.
    case noObjects

    case fewImages, notRun

    /// The model gets the same pixels after the edit, which therefore changes nothing by construction.
    case unseen

    /// Whether a part of the shortcut has remained in the images, so that the true accuracy is at most the measured
    /// one.
    package var leavesUpperBound: Bool { self == .relatedObjects || self == .uncheckedObjects }

    /// The reason as a clause for reports.
    package var text: String {
      switch self {
      case .fewMasks: "too few training or test images of a class have a mask that marks a region"
      case .missedArtifacts:
        "images whose artifact was removed or added are classified differently from unchanged ones: the masks seem to "
          + "miss artifacts or parts of them"
      case .hiddenObjects: "the artifacts hide parts of the objects, so that the measured accuracy would be too low"
      case .missedShortcut:
        "slightly larger regions mislead the model far more: the masks seem to miss a part of the shortcut"
      case .noRegions: "these test images allow no test with a misleading shortcut"
      case .relatedObjects:
        "objects may also differ with their backgrounds, such as in light, sharpness or size, so that exchanging the "
          + "background would remove only a part of the shortcut"
      case .uncheckedObjects:
        "fewer than \(RelatedObjects.minMasksPerClass) images of a class have a mask, too few to check that objects do "
          + "not depend on their backgrounds"
      case .noObjects: "most images have no object that stands out"
      case .fewImages: "the swap test needs two classes with two test objects and two training objects each"
      case .notRun: "there is no region to swap"
      case .unseen: "the model cannot see the border"
      }
    }
  }
}
