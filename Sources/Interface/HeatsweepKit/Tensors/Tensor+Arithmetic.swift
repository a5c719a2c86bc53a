import Autodiff

extension Tensor {
  /// Returns the sums of the elements, with broadcasting.
  public static func + (left: Tensor, right: Tensor) -> Tensor {
    Tensor(left.base + right.base)
  }

  /// Returns the sums of each element and a number.
  public static func + (left: Tensor, right: Float) -> Tensor {
    Tensor(left.base + right)
  }

  /// Returns the sums of a number and each element.
  public static func + (left: Float, right: Tensor) -> Tensor {
    Tensor(right.base + left)
  }

  /// Returns the differences of the elements, with broadcasting.
  public static func - (left: Tensor, right: Tensor) -> Tensor {
    Tensor(left.base - right.base)
  }

  /// Returns the differences of each element and a number.
  public static func - (left: Tensor, right: Float) -> Tensor {
    Tensor(left.base - right)
  }

  /// Returns the differences of a number and each element.
  public static func - (left: Float, right: Tensor) -> Tensor {
    Tensor(left - right.base)
  }

  /// Returns the products of the elements, with broadcasting.
  public static func * (left: Tensor, right: Tensor) -> Tensor {
    Tensor(left.base * right.base)
  }

  /// Returns the products of each element and a number.
  public static func * (left: Tensor, right: Float) -> Tensor {
    Tensor(left.base * right)
  }

  /// Returns the products of a number and each element.
  public static func * (left: Float, right: Tensor) -> Tensor {
    Tensor(left * right.base)
  }

  /// Returns the quotients of the elements, with broadcasting.
  public static func / (left: Tensor, right: Tensor) -> Tensor {
    Tensor(left.base / right.base)
  }

  /// Returns the quotients of each element and a number.
  public static func / (left: Tensor, right: Float) -> Tensor {
    Tensor(left.base / right)
  }

  /// Returns the quotients of a number and each element.
  public static func / (left: Float, right: Tensor) -> Tensor {
    Tensor(Autodiff.Tensor(left) / right.base)
  }

  /// Returns each element with the opposite sign.
  public static prefix func - (x: Tensor) -> Tensor {
    Tensor(-x.base)
  }
}
