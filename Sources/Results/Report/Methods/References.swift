import Attribution
import Foundation
import Mitigations
import Studies

/// A publication that the methods section may cite.
package struct Reference: Sendable {
  /// Citation in the text: "Hodges and Lehmann, 1963".
  package let citation: String

  package let text: String

  /// - Parameter text: starts with the surnames and initials of the authors, and the year in parentheses.
  init(_ text: String) {
    let parts = text.components(separatedBy: " (")
    let surnames = parts[0].components(separatedBy: ", ").enumerated().filter { $0.offset % 2 == 0 }.map(\.element)
    let authors = surnames.count > 2 ? "\(surnames[0]) et al." : surnames.joined(separator: " and ")
    citation = "\(authors), \(parts[1].prefix(4))"
    self.text = text
  }

  /// All references, sorted by author.
  package static let all = Set(
    texts + ModelKind.references + MitigationKind.allCases.compactMap(\.reference)
      + Metric.Quantity.heatmapQuantities.compactMap(\.reference) + AttributionMethodKind.allCases.map(\.reference)
  ).sorted().map { Reference($0) }

  /// Returns a citation in parentheses, after a space; empty without a reference.
  package static func citation(_ text: String?) -> String {
    text.map { " (\(Reference($0).citation))" } ?? ""
  }

  /// The general references. The references of architectures, losses, attribution methods and metrics of heatmaps stand
  /// beside their code.
  private static let texts = """
    Bayle, P., Bayle, A., Janson, L., Mackey, L. (2020). Cross-validation confidence intervals for test error. NeurIPS.
    Bengio, Y., Grandvalet, Y. (2004). No unbiased estimator of the variance of K-fold cross-validation. Journal of \
    Machine Learning Research 5, 1089–1105.
    Guo, C., Pleiss, G., Sun, Y., Weinberger, K. Q. (2017). On calibration of modern neural networks. ICML, 1321–1330.
    Hodges, J. L., Lehmann, E. L. (1963). Estimates of location based on rank tests. Annals of Mathematical Statistics \
    34, 598–611.
    Holm, S. (1979). A simple sequentially rejective multiple test procedure. Scandinavian Journal of Statistics 6, \
    65–70.
    Kingma, D. P., Ba, J. (2015). Adam: A method for stochastic optimization. ICLR.
    Lachin, J. M. (1999). Worst-rank score analysis with informatively missing observations in clinical trials. \
    Controlled Clinical Trials 20, 408–422.
    Li, L., Jamieson, K., Rostamizadeh, A., Gonina, E., Ben-Tzur, J., Hardt, M., Recht, B., Talwalkar, A. (2020). A \
    system for massively parallel hyperparameter tuning. MLSys, 230–246.
    Loshchilov, I., Hutter, F. (2019). Decoupled weight decay regularization. ICLR.
    Mann, H. B., Whitney, D. R. (1947). On a test of whether one of two random variables is stochastically larger than \
    the other. Annals of Mathematical Statistics 18, 50–60.
    Mantel, N., Haenszel, W. (1959). Statistical aspects of the analysis of data from retrospective studies of \
    disease. Journal of the National Cancer Institute 22, 719–748.
    Nadeau, C., Bengio, Y. (2003). Inference for the generalization error. Machine Learning 52, 239–281.
    Sellam, T., Yadlowsky, S., Tenney, I., Wei, J., Saphra, N., D’Amour, A., Linzen, T., Bastings, J., Turc, I., \
    Eisenstein, J., Das, D., Pavlick, E. (2022). The MultiBERTs: BERT reproductions for robustness analysis. ICLR.
    Szegedy, C., Vanhoucke, V., Ioffe, S., Shlens, J., Wojna, Z. (2016). Rethinking the Inception architecture for \
    computer vision. CVPR, 2818–2826.
    Wilcoxon, F. (1945). Individual comparisons by ranking methods. Biometrics Bulletin 1, 80–83.
    """.components(separatedBy: "\n")
}
