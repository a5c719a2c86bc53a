import Kernels
import Networks
import TestKit
import Testing

@Suite struct MapGeometryTests {
  @Test(arguments: [
    ("compact", 8.0, 16.0, 78.0), ("vgg16", 8, 16, 196), ("resnet18", 0.5, 32, 435), ("mobilenet_v2", 0.5, 32, 491),
    ("dinov2_small", 7, 14, .infinity),
  ])
  func `target layers have the known geometry`(name: String, center: Double, stride: Double, field: Double) throws {
    let network = Network.builtIn(name, height: 230, width: 300)
    let geometry = try #require(network.mapGeometry(ofLayer: network.attributionLayers[0]))
    for axis in [geometry.rows, geometry.columns] {
      #expect([axis.firstCenter, axis.stride, axis.receptiveField] == [center, stride, field])
    }
    #expect(geometry.receptiveFieldCoversImage == (field > 300))
  }

  @Test func `position embeddings do not widen the receptive field`() throws {
    let geometry = try #require(Network.builtIn("dinov2_small").mapGeometry(ofLayer: "encoder.layer.0.norm1"))
    #expect(geometry.rows.receptiveField == 14 && geometry.columns.firstCenter == 7)
  }

  @Test func `squeeze and excitation widens the receptive field, and keeps the positions`() throws {
    let geometry = try #require(Network.builtIn("efficientnet_b0").mapGeometry(ofLayer: "features.2"))
    #expect(geometry.receptiveFieldCoversImage && geometry.rows.stride == 4 && geometry.rows.firstCenter == 0.5)
  }

  @Test func `cells of a crop lie on the pixels that it reads`() throws {
    var network = Network(name: "crop", inputShape: [32, 40, 3])
    // Rows 16 to 31, and every second column from 10 to 24.
    let view = StridedView(offset: (16 * 40 + 10) * 3, sizes: [16, 8, 3], strides: [120, 6, 1])
    try network.add("crop", Rearrangement(view, shape: [16, 8, 3]))
    try network.add("conv", Convolution(filters: 1, window: Window(1)))
    let geometry = try #require(network.mapGeometry(ofLayer: "conv"))
    #expect([geometry.rows.firstCenter, geometry.rows.stride, geometry.rows.receptiveField] == [16.5, 1, 1])
    #expect(geometry.columns.center(ofCell: 7) == 24.5 && geometry.cellCount == 16 * 8)
  }

  @Test func `strides that would overflow are rejected`() {
    var network = Network(name: "hostile", inputShape: [8, 8, 1])
    #expect(throws: NetworkError.self) {
      for index in 0..<130 {
        try network.add("pool\(index)", MaxPool(Window(1, stride: 256)))
      }
    }
  }

  @Test func `padding as a layer equals padding within a window`() throws {
    var separate = Network(name: "separate", inputShape: [30, 41, 1])
    try separate.add("padding", Padding(before: [0, 2, 0], after: [1, 3, 0]))
    try separate.add("conv", Convolution(filters: 1, window: Window(3, stride: 2, dilation: 2)))
    var combined = Network(name: "combined", inputShape: [30, 41, 1])
    let window = Window(
      rows: .init(3, stride: 2, dilation: 2, paddingAfter: 1),
      columns: .init(3, stride: 2, dilation: 2, paddingBefore: 2, paddingAfter: 3))
    try combined.add("conv", Convolution(filters: 1, window: window))
    let geometry = try #require(combined.mapGeometry(ofLayer: "conv"))
    #expect(separate.mapGeometry(ofLayer: "conv") == geometry)
    #expect(geometry.rows.firstCenter == 2.5 && geometry.columns.firstCenter == 0.5)
  }

  @Test(arguments: [(Interpolation.Method.linear, 1.0, 2.0), (.linearAlignedCorners, 2, 12.0 / 7)])
  func `interpolation places cells between those of its input`(
    method: Interpolation.Method, center: Double, stride: Double
  ) throws {
    var network = Network(name: "upsampling", inputShape: [18, 18, 1])
    try network.add("pool", MaxPool(Window(4, stride: 4)))
    try network.add("resized", Interpolation(rows: 8, columns: 8, method))
    let axis = try #require(network.mapGeometry(ofLayer: "resized")).rows
    #expect(axis.firstCenter == center && abs(axis.stride - stride) < 1e-12)
  }
}
