import Attribution
import Foundation
import Mitigations
import Studies

/// A publication that the methods section may cite.
package struct Reference: Sendable {
  /// Citation in the text: "Kingma and Ba, 2015".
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

  /// The general references. The main reference for an architecture, a mitigation, an attribution method or a heatmap
  /// metric is defined next to its implementation.
  private static let texts = """
    Alexandari, A., Kundaje, A., Shrikumar, A. (2020). Maximum likelihood with bias-corrected calibration is \
    hard-to-beat at label shift adaptation. ICML, 222–232.
    Banerjee, S. K. (1961). On confidence interval for two-means problem based on separate estimates of variances and \
    tabulated values of t-table. Sankhyā A 23, 359–378.
    Bengio, Y., Grandvalet, Y. (2004). No unbiased estimator of the variance of K-fold cross-validation. Journal of \
    Machine Learning Research 5, 1089–1105.
    Birch, M. W. (1964). The detection of partial association, I: The 2 × 2 case. Journal of the Royal Statistical \
    Society B 26, 313–324.
    Bonett, D. G., Price, R. M. (2012). Adjusted Wald confidence interval for a difference of binomial proportions \
    based on paired data. Journal of Educational and Behavioral Statistics 37, 479–488.
    Eliasziw, M., Donner, A. (1991). Application of the McNemar test to non-independent matched pair data. Statistics \
    in Medicine 10, 1981–1991.
    Guo, C., Pleiss, G., Sun, Y., Weinberger, K. Q. (2017). On calibration of modern neural networks. ICML, 1321–1330.
    Holm, S. (1979). A simple sequentially rejective multiple test procedure. Scandinavian Journal of Statistics 6, \
    65–70.
    Kingma, D. P., Ba, J. (2015). Adam: A method for stochastic optimization. ICLR.
    Korn, E. L., Graubard, B. I. (1998). Confidence intervals for proportions with small expected number of positive \
    counts estimated from survey data. Survey Methodology 24, 193–201.
    Li, L., Jamieson, K., Rostamizadeh, A., Gonina, E., Ben-Tzur, J., Hardt, M., Recht, B., Talwalkar, A. (2020). A \
    system for massively parallel hyperparameter tuning. MLSys, 230–246.
    Loshchilov, I., Hutter, F. (2019). Decoupled weight decay regularization. ICLR.
    Mann, H. B., Whitney, D. R. (1947). On a test of whether one of two random variables is stochastically larger than \
    the other. Annals of Mathematical Statistics 18, 50–60.
    Mantel, N., Haenszel, W. (1959). Statistical aspects of the analysis of data from retrospective studies of \
    disease. Journal of the National Cancer Institute 22, 719–748.
    Menon, A. K., Jayasumana, S., Rawat, A. S., Jain, H., Veit, A., Kumar, S. (2021). Long-tail learning via logit \
    adjustment. ICLR.
    Nadeau, C., Bengio, Y. (2003). Inference for the generalization error. Machine Learning 52, 239–281.
    Ndiour, I., Ahuja, N., Tickoo, O. (2020). Out-of-distribution detection with subspace techniques and probabilistic \
    modeling of features. arXiv:2012.04250.
    Newcombe, R. G. (1998). Interval estimation for the difference between independent proportions: Comparison of \
    eleven methods. Statistics in Medicine 17, 873–890.
    Owen, A. B. (1995). Randomly permuted (t, m, s)-nets and (t, s)-sequences. Monte Carlo and Quasi-Monte Carlo \
    Methods in Scientific Computing, 299–317.
    Platt, J. C. (1999). Probabilistic outputs for support vector machines and comparisons to regularized likelihood \
    methods. Advances in Large Margin Classifiers, 61–74.
    Snoek, J., Larochelle, H., Adams, R. P. (2012). Practical Bayesian optimization of machine learning algorithms. \
    NeurIPS.
    Sobol, I. M. (1967). On the distribution of points in a cube and the approximate evaluation of integrals. USSR \
    Computational Mathematics and Mathematical Physics 7, 86–112.
    Szegedy, C., Vanhoucke, V., Ioffe, S., Shlens, J., Wojna, Z. (2016). Rethinking the Inception architecture for \
    computer vision. CVPR, 2818–2826.
    Wilcoxon, F. (1945). Individual comparisons by ranking methods. Biometrics Bulletin 1, 80–83.
    Wilson, E. B. (1927). Probable inference, the law of succession, and statistical inference. Journal of the \
    American Statistical Association 22, 209–212.
    Wolter, K. M. (2007). Introduction to Variance Estimation, 2nd edition. Springer.
    Xiao, K., Engstrom, L., Ilyas, A., Madry, A. (2021). Noise or signal: The role of image backgrounds in object \
    recognition. ICLR.
    Zhou, B., Khosla, A., Lapedriza, A., Oliva, A., Torralba, A. (2016). Learning deep features for discriminative \
    localization. CVPR, 2921–2929.
    """.components(separatedBy: "\n")
}
