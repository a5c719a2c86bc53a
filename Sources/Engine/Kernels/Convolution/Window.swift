/// The window of a convolution or a pooling, and how it slides over images.
package struct Window: Codable, Hashable, Sendable {
  package struct Axis: Codable, Hashable, Sendable {
    package var size: Int

    /// The distance from one position of the window to the next, in pixels.
    package var stride: Int

    /// The distance from one element of the window to the next, in pixels.
    package var dilation: Int

    package var paddingBefore: Int
    package var paddingAfter: Int

    package init(_ size: Int, stride: Int = 1, dilation: Int = 1, paddingBefore: Int = 0, paddingAfter: Int = 0) {
      self.size = size
      self.stride = stride
      self.dilation = dilation
      self.paddingBefore = paddingBefore
      self.paddingAfter = paddingAfter
    }

    /// Returns the number of positions of the window along the axis; 0 if the window does not fit.
    package func outputSize(for imageSize: Int) -> Int {
      let room = imageSize + paddingBefore + paddingAfter - (self.size - 1) * dilation - 1
      return room < 0 ? 0 : room / stride + 1
    }

    /// Whether the window never covers only padding.
    package func alwaysOverlapsImage(ofSize imageSize: Int) -> Bool {
      (0..<outputSize(for: imageSize)).allSatisfy { position in
        (0..<size).contains { (0..<imageSize).contains(pixel(at: position, element: $0)) }
      }
    }

    /// Returns the index of the pixel under an element of the window. The index is negative or past the last pixel if
    /// the element is over padding.
    @inline(__always)
    func pixel(at position: Int, element: Int) -> Int {
      position * stride + element * dilation - paddingBefore
    }
  }

  package var rows: Axis
  package var columns: Axis

  package init(rows: Axis, columns: Axis) {
    self.rows = rows
    self.columns = columns
  }

  package init(_ size: Int, stride: Int = 1, padding: Int = 0, dilation: Int = 1) {
    let axis = Axis(size, stride: stride, dilation: dilation, paddingBefore: padding, paddingAfter: padding)
    self.init(rows: axis, columns: axis)
  }

  package static let same3x3 = Window(3, padding: 1)

  package var isPadded: Bool {
    [rows.paddingBefore, rows.paddingAfter, columns.paddingBefore, columns.paddingAfter].contains { $0 > 0 }
  }

  package var elementCount: Int { rows.size * columns.size }
}

/// The taps of a window along one axis. A tap pairs an element of the window with the pixel under it; elements over
/// padding have no tap.
///
/// Taps are grouped by the position of the window. For the gradient with respect to the input ("transposed"), they are
/// grouped by pixel instead.
struct WindowTaps {
  struct Tap {
    let elementIndex: Int

    /// The pixel under the element; if transposed, the position of the window.
    let sourceIndex: Int
  }

  /// The taps at one position. Their element indices are evenly spaced, as are their source indices, so only the first
  /// tap and the two steps are stored.
  struct Taps: RandomAccessCollection {
    private var start = Tap(elementIndex: 0, sourceIndex: 0)
    private var elementStep = 0
    private var sourceStep = 0
    private(set) var endIndex = 0

    var startIndex: Int { 0 }

    @inline(__always) subscript(index: Int) -> Tap {
      Tap(elementIndex: start.elementIndex + index * elementStep, sourceIndex: start.sourceIndex + index * sourceStep)
    }

    fileprivate mutating func append(_ tap: Tap) {
      if endIndex == 0 { start = tap }
      if endIndex == 1 {
        elementStep = tap.elementIndex - start.elementIndex
        sourceStep = tap.sourceIndex - start.sourceIndex
      }
      endIndex += 1
    }
  }

  private let taps: [Taps]

  init(_ axis: Window.Axis, size: Int, isTransposed: Bool) {
    let positions = axis.outputSize(for: size)
    var taps = [Taps](repeating: Taps(), count: isTransposed ? size : positions)
    for position in 0..<positions {
      for element in 0..<axis.size {
        let pixel = axis.pixel(at: position, element: element)
        guard pixel >= 0, pixel < size else { continue }
        if isTransposed {
          taps[pixel].append(Tap(elementIndex: element, sourceIndex: position))
        } else {
          taps[position].append(Tap(elementIndex: element, sourceIndex: pixel))
        }
      }
    }
    self.taps = taps
  }

  @inline(__always) subscript(index: Int) -> Taps { taps[index] }
}
