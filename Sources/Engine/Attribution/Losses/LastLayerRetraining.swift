import Networks

/// Deep feature reweighting (Kirichenko et al., 2023): after the training, the last layer is trained again, on images
/// in which the shortcut is absent or misleads. There is no term of the loss.
public struct LastLayerRetraining: NamedLoss {
  public static let name = "last_layer_retraining"
  public static let title = "last-layer retraining"

  public static let reference: String? =
    "Kirichenko, P., Izmailov, P., Wilson, A. G. (2023). Last layer re-training is sufficient for robustness to "
    + "spurious correlations. ICLR."

  public static let definition =
    "no extra loss term: after the training, the last layer is replaced by one that is trained on images in which the "
    + "shortcut is absent or misleads, and as many others"

  public init() {}

  public static func unsupportedLayer(of network: Network) -> String? {
    network.headParameterNames.isEmpty ? network.layers.last?.name : nil
  }
}
