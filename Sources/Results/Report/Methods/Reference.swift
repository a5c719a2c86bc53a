/// A method that a study may use, and the publication that it comes from.
///
/// The publication of an architecture, a mitigation, an attribution method or a metric stands beside its code.
struct Reference: Sendable {
  /// The name of the method, which says if heatsweep differs from the publication.
  let method: String

  /// Authors (year). Title. Journal.
  let publication: String

  init(_ method: String, isVariant: Bool = false, _ publication: String) {
    self.method = method + (isVariant ? " (adapted)" : "")
    self.publication = publication
  }

  static let adam = Reference(
    "Adam",
    "Kingma, D. P., Ba, J. (2015). Adam: A method for stochastic optimization. ICLR.")

  static let adamW = Reference(
    "AdamW",
    "Loshchilov, I., Hutter, F. (2019). Decoupled weight decay regularization. ICLR.")

  static let labelSmoothing = Reference(
    "label smoothing",
    """
    Szegedy, C., Vanhoucke, V., Ioffe, S., Shlens, J., Wojna, Z. (2016). Rethinking the Inception architecture for \
    computer vision. CVPR, 2818–2826.
    """)

  static let activationMaps = Reference(
    "class activation maps",
    """
    Zhou, B., Khosla, A., Lapedriza, A., Oliva, A., Torralba, A. (2016). Learning deep features for discriminative \
    localization. CVPR, 2921–2929.
    """)

  static let sobolSequence = Reference(
    "Sobol sequence",
    """
    Sobol, I. M. (1967). On the distribution of points in a cube and the approximate evaluation of integrals. USSR \
    Computational Mathematics and Mathematical Physics 7, 86–112.
    """)

  static let scrambling = Reference(
    "scrambling of the Sobol sequence",
    """
    Owen, A. B. (1995). Randomly permuted (t, m, s)-nets and (t, s)-sequences. Monte Carlo and Quasi-Monte Carlo \
    Methods in Scientific Computing, 299–317.
    """)

  static let bayesianSearch = Reference(
    "Bayesian optimization", isVariant: true,
    """
    Snoek, J., Larochelle, H., Adams, R. P. (2012). Practical Bayesian optimization of machine learning algorithms. \
    NeurIPS.
    """)

  static let pruning = Reference(
    "pruning by successive halving", isVariant: true,
    """
    Li, L., Jamieson, K., Rostamizadeh, A., Gonina, E., Ben-Tzur, J., Hardt, M., Recht, B., Talwalkar, A. (2020). A \
    system for massively parallel hyperparameter tuning. MLSys, 230–246.
    """)

  static let plattScaling = Reference(
    "Platt scaling",
    """
    Platt, J. C. (1999). Probabilistic outputs for support vector machines and comparisons to regularized likelihood \
    methods. Advances in Large Margin Classifiers, 61–74.
    """)

  static let temperatureScaling = Reference(
    "bias-corrected temperature scaling", isVariant: true,
    """
    Alexandari, A., Kundaje, A., Shrikumar, A. (2020). Maximum likelihood with bias-corrected calibration is \
    hard-to-beat at label shift adaptation. ICML, 222–232.
    """)

  static let outOfDistribution = Reference(
    "out-of-distribution detection", isVariant: true,
    """
    Ndiour, I., Ahuja, N., Tickoo, O. (2020). Out-of-distribution detection with subspace techniques and probabilistic \
    modeling of features. arXiv:2012.04250.
    """)

  static let deltaMethod = Reference(
    "variances by the delta method",
    "Wolter, K. M. (2007). Introduction to Variance Estimation, 2nd edition. Springer.")

  static let scoreInterval = Reference(
    "score interval",
    """
    Wilson, E. B. (1927). Probable inference, the law of succession, and statistical inference. Journal of the \
    American Statistical Association 22, 209–212.
    """)

  static let effectiveSampleSize = Reference(
    "effective sample size", isVariant: true,
    """
    Korn, E. L., Graubard, B. I. (1998). Confidence intervals for proportions with small expected number of positive \
    counts estimated from survey data. Survey Methodology 24, 193–201.
    """)

  static let crossValidation = Reference(
    "variance of a cross-validation", isVariant: true,
    """
    Bengio, Y., Grandvalet, Y. (2004). No unbiased estimator of the variance of K-fold cross-validation. Journal of \
    Machine Learning Research 5, 1089–1105.
    """)

  static let pairedTest = Reference(
    "paired test for clustered data", isVariant: true,
    """
    Eliasziw, M., Donner, A. (1991). Application of the McNemar test to non-independent matched pair data. Statistics \
    in Medicine 10, 1981–1991.
    """)

  static let smallCounts = Reference(
    "adjustment for small counts",
    """
    Bonett, D. G., Price, R. M. (2012). Adjusted Wald confidence interval for a difference of binomial proportions \
    based on paired data. Journal of Educational and Behavioral Statistics 37, 479–488.
    """)

  static let modelVariance = Reference(
    "t quantile for the variance between models",
    """
    Banerjee, S. K. (1961). On confidence interval for two-means problem based on separate estimates of variances and \
    tabulated values of t-table. Sankhyā A 23, 359–378.
    """)

  static let overlappingFolds = Reference(
    "correction for overlapping folds",
    "Nadeau, C., Bengio, Y. (2003). Inference for the generalization error. Machine Learning 52, 239–281.")

  static let signedRanks = Reference(
    "smallest p-value of paired models",
    "Wilcoxon, F. (1945). Individual comparisons by ranking methods. Biometrics Bulletin 1, 80–83.")

  static let rankSums = Reference(
    "smallest p-value of unpaired models",
    """
    Mann, H. B., Whitney, D. R. (1947). On a test of whether one of two random variables is stochastically larger than \
    the other. Annals of Mathematical Statistics 18, 50–60.
    """)

  static let concepts = [
    "Ghorbani, A., Wexler, J., Zou, J., Kim, B. (2019). Towards automatic concept-based explanations. NeurIPS.",
    """
    Kuhn, L., Sadiya, S., Schlötterer, J., Buettner, F., Seifert, C., Roig, G. (2025). Efficient unsupervised shortcut \
    learning detection and mitigation in transformers. ICCV.
    """,
  ].map { Reference("concepts as clusters of patches", isVariant: true, $0) }

  static let holm = Reference(
    "Holm’s correction",
    """
    Holm, S. (1979). A simple sequentially rejective multiple test procedure. Scandinavian Journal of Statistics 6, \
    65–70.
    """)

  static let dropInterval = Reference(
    "interval of a drop in accuracy",
    """
    Newcombe, R. G. (1998). Interval estimation for the difference between independent proportions: Comparison of \
    eleven methods. Statistics in Medicine 17, 873–890.
    """)

  static let clusters = Reference(
    "tests of cues", isVariant: true,
    """
    Bell, R. M., McCaffrey, D. F. (2002). Bias reduction in standard errors for linear regression with multi-stage \
    samples. Survey Methodology 28, 169–181.
    """)

  static let ratioInterval = Reference(
    "interval of a cue’s fraction",
    """
    Fieller, E. C. (1954). Some problems in interval estimation. Journal of the Royal Statistical Society B 16, \
    175–185.
    """)
}
