import Attribution
import Foundation
import Networks

/// Returns the attribution method with the given name in golden files.
func attributionMethod(_ name: String) throws -> any ClassActivationMap {
  switch name {
  case "hirescam": HiResCAM()
  case "gradcam": GradCAM()
  case "gradcam++": GradCAMPlusPlus()
  default: throw CocoaError(.keyValueValidation)
  }
}

func heatmapLoss(_ name: String) throws -> any HeatmapLoss {
  switch name {
  case "paper": PaperLoss()
  case "energy": EnergyLoss()
  case "l1": L1Loss()
  case "dice": DiceLoss()
  case "contrastive": ContrastiveLoss()
  default: throw CocoaError(.keyValueValidation)
  }
}

/// The losses that do not depend on the scale of the map.
let formLosses = ["paper", "energy", "l1", "dice"]

func classificationLoss(_ name: String) throws -> any ClassificationLoss {
  switch name {
  case "cross_entropy": CrossEntropy()
  case "sigmoid_mse": SigmoidMeanSquaredError()
  default: throw CocoaError(.keyValueValidation)
  }
}
