/// Returns the x for which `matrix * x = vector`, by Cholesky decomposition.
/// - Parameter matrix: symmetric and positive definite, row by row. Only the lower triangle is read.
package func solution(of matrix: [Double], _ vector: [Double]) -> [Double] {
  let size = vector.count
  var factor = matrix
  var result = vector
  for row in 0..<size {
    for column in 0...row {
      var sum = factor[row * size + column]
      for index in 0..<column {
        sum -= factor[row * size + index] * factor[column * size + index]
      }
      factor[row * size + column] = row == column ? max(sum, 1e-12).squareRoot() : sum / factor[column * size + column]
    }
  }
  for row in 0..<size {
    for index in 0..<row {
      result[row] -= factor[row * size + index] * result[index]
    }
    result[row] /= factor[row * size + row]
  }
  for row in (0..<size).reversed() {
    for index in row + 1..<size {
      result[row] -= factor[index * size + row] * result[index]
    }
    result[row] /= factor[row * size + row]
  }
  return result
}

/// Returns an out-of-fold prediction of each value, from a ridge regression on `inputs` with five-fold
/// cross-validation.
/// - Parameter inputs: `inputs[i]` is the feature vector for `values[i]`. All vectors have the same length.
package func crossValidatedPredictions(of values: [Double], from inputs: [[Double]]) -> [Double] {
  // The penalty on the squared coefficients, for inputs with a variance of 1.
  let penalty = 10.0
  let parts = 5
  let size = (inputs.first?.count ?? 0) + 1
  let rows = standardized(inputs).map { $0 + [1] }
  var predictions = values
  for part in 0..<parts {
    var matrix = [Double](repeating: 0, count: size * size)
    var vector = [Double](repeating: 0, count: size)
    for index in 0..<size {
      matrix[index * size + index] = index < size - 1 ? penalty : 1e-9
    }
    for (number, row) in rows.enumerated() where number % parts != part {
      for first in 0..<size {
        vector[first] += row[first] * values[number]
        for second in 0...first {
          matrix[first * size + second] += row[first] * row[second]
        }
      }
    }
    let coefficients = solution(of: matrix, vector)
    for (number, row) in rows.enumerated() where number % parts == part {
      predictions[number] = zip(row, coefficients).map(*).reduce(0, +)
    }
  }
  return predictions
}

private func standardized(_ inputs: [[Double]]) -> [[Double]] {
  let count = Double(max(inputs.count, 1))
  let size = inputs.first?.count ?? 0
  let means = (0..<size).map { column in inputs.reduce(0) { $0 + $1[column] } / count }
  let deviations = (0..<size).map { column in
    let variance = inputs.reduce(0) { $0 + ($1[column] - means[column]) * ($1[column] - means[column]) } / count
    return variance > 1e-18 ? variance.squareRoot() : 1
  }
  return inputs.map { row in row.indices.map { (row[$0] - means[$0]) / deviations[$0] } }
}
