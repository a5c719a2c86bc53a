/// Counterexamples (Teso and Kersting, 2019): the irrelevant regions of training images are replaced. There is no term
/// of the loss; the training changes the images.
public struct Counterexamples: NamedLoss {
  public static let name = "counterexamples"
  public static let title = "counterexamples"

  public static let reference: String? =
    "Teso, S., Kersting, K. (2019). Explanatory interactive machine learning. AIES, 239–245."

  public static let definition =
    "no extra loss term: in each epoch, a random fraction of the images, given by the weight, gets the irrelevant "
    + "region of another image; by default, marked objects also get the color, contrast and sharpness of others"

  public init() {}
}
