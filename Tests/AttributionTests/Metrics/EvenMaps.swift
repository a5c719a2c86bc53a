import Attribution
import Networks

extension BilinearUpsampling {
  /// Creates the upsampling of a map whose cells divide the image evenly.
  init(rows: Int, columns: Int, height: Int, width: Int) {
    self.init(MapGeometry(height: height, width: width).resized(rows: rows, columns: columns))
  }
}
