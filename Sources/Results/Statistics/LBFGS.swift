/// The limited-memory BFGS method with a backtracking line search, for smooth convex functions (Nocedal and Wright,
/// 2006, "Numerical Optimization", algorithm 7.5).
package enum LBFGS {
  package typealias Evaluation = (value: Float, gradient: [Float])

  /// A step, the change of the gradient along it, and their dot product.
  private typealias Update = (step: [Float], gradientChange: [Float], curvature: Float)

  package static let historyLength = 10

  /// Minimizes a function, and returns the best point that was found. Stops after `maxIterations`, or when the line
  /// search finds no step that lowers the value.
  package static func minimum(from start: [Float], maxIterations: Int, of function: ([Float]) -> Evaluation) -> [Float]
  {
    var point = start
    var current = function(point)
    var history: [Update] = []
    for _ in 0..<maxIterations {
      let direction = descentDirection(gradient: current.gradient, history: history)
      guard let next = lineSearch(from: point, current, along: direction, function) else { break }
      let step = adding(point, times: -1, to: next.point)
      let gradientChange = adding(current.gradient, times: -1, to: next.evaluation.gradient)
      // Steps without positive curvature are not added to the history. Near the minimum, rounding errors can cause
      // them.
      let curvature = dot(step, gradientChange)
      if curvature > 0 { history.append((step, gradientChange, curvature)) }
      if history.count > historyLength { history.removeFirst() }
      point = next.point
      current = next.evaluation
    }
    return point
  }

  /// Tries steps of decreasing length along `direction`, and returns the end point of the first step that meets
  /// Armijo's condition; `nil` if no step does.
  private static func lineSearch(
    from point: [Float], _ current: Evaluation, along direction: [Float], _ function: ([Float]) -> Evaluation
  ) -> (point: [Float], evaluation: Evaluation)? {
    let slope = dot(current.gradient, direction)
    var length: Float = 1
    for _ in 0..<12 {
      let candidate = adding(direction, times: length, to: point)
      let evaluation = function(candidate)
      if evaluation.value < current.value + 1e-4 * length * slope { return (candidate, evaluation) }
      length /= 3
    }
    return nil
  }

  /// Returns the direction of the next step, by the two-loop recursion.
  private static func descentDirection(gradient: [Float], history: [Update]) -> [Float] {
    var direction = gradient.map { -$0 }
    var coefficients: [Float] = []
    for (step, change, curvature) in history.reversed() {
      let coefficient = dot(step, direction) / curvature
      direction = adding(change, times: -coefficient, to: direction)
      coefficients.append(coefficient)
    }
    if let (_, change, curvature) = history.last {
      let scale = curvature / dot(change, change)
      direction = direction.map { $0 * scale }
    }
    for ((step, change, curvature), coefficient) in zip(history, coefficients.reversed()) {
      let correction = dot(change, direction) / curvature
      direction = adding(step, times: coefficient - correction, to: direction)
    }
    return direction
  }

  private static func dot(_ first: [Float], _ second: [Float]) -> Float {
    Float(zip(first, second).reduce(0) { $0 + Double($1.0) * Double($1.1) })
  }

  private static func adding(_ vector: [Float], times factor: Float, to base: [Float]) -> [Float] {
    var sum = base
    for index in sum.indices {
      sum[index] += factor * vector[index]
    }
    return sum
  }
}
