import DatasetSources
import Datasets

/// What happens to the last layer of an ONNX file whose classes are not those of the dataset, in the same order.
package enum HeadChange: Codable, Sendable, Hashable {
  /// The classes are the same. `outputs` has the file's output for each class of the dataset.
  case reordered(outputs: [Int])

  case replaced

  /// Returns `nil` if the last layer fits as it is, or if it has another size, and is therefore never read.
  package init?(from fileClasses: [String], to classes: [String]) {
    guard fileClasses.count == classes.count else { return nil }
    let outputs = classes.compactMap { ClassName.matching($0, among: fileClasses).flatMap(fileClasses.firstIndex) }
    guard Set(outputs).count == classes.count else {
      self = .replaced
      return
    }
    guard outputs != Array(classes.indices) else { return nil }
    self = .reordered(outputs: outputs)
  }

  var outputs: [Int]? { if case .reordered(let outputs) = self { outputs } else { nil } }

  /// The note for the user, which follows the name of the file.
  var text: String {
    switch self {
    case .reordered: "has the classes of the dataset in another order, so the outputs of its last layer are reordered"
    case .replaced:
      "names other classes than the dataset has, so its last layer is replaced; to keep it, use the same names"
    }
  }
}
