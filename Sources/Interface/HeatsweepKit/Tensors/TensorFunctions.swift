import Autodiff

/// Returns the magnitude of each element. The derivative at 0 is 0.
public func abs(_ x: Tensor) -> Tensor {
  Tensor(Autodiff.abs(x.base))
}

/// Returns max(x, 0) of each element. The derivative at 0 is 0.
public func relu(_ x: Tensor) -> Tensor {
  Tensor(Autodiff.relu(x.base))
}

/// Returns the exponential of each element.
public func exp(_ x: Tensor) -> Tensor {
  Tensor(Autodiff.exp(x.base))
}

/// Returns the natural logarithm of each element, which is not finite unless the element is positive.
public func log(_ x: Tensor) -> Tensor {
  Tensor(Autodiff.log(x.base))
}

/// Returns 1 / (1 + exp(-x)) of each element.
public func sigmoid(_ x: Tensor) -> Tensor {
  Tensor(Autodiff.sigmoid(x.base))
}

/// Returns the hyperbolic tangent of each element.
public func tanh(_ x: Tensor) -> Tensor {
  Tensor(Autodiff.tanh(x.base))
}

/// Returns log(1 + exp(x)) of each element, without overflow.
public func softplus(_ x: Tensor) -> Tensor {
  Tensor(Autodiff.softplus(x.base))
}

/// Returns each element to a power. For exponents below 1, the derivative at 0 is not finite; add a small number.
public func pow(_ x: Tensor, _ exponent: Float) -> Tensor {
  Tensor(Autodiff.pow(x.base, exponent))
}

/// Returns the larger of each pair of elements, with broadcasting. Of equal ones, the gradient goes to the second.
public func maximum(_ first: Tensor, _ second: Tensor) -> Tensor {
  Tensor(Autodiff.maximum(first.base, second.base))
}
