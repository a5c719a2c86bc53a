import Kernels

extension TorchDevice {
  /// Bytes that are copied at once.
  private static let chunkSize = 64 << 20

  package func store(
    _ images: StoredImages, copy: (_ index: Int, _ target: UnsafeMutableRawBufferPointer) -> Void
  ) -> (any DeviceMemory)? {
    guard images.count * images.bytesPerImage <= maxDatasetSize else { return nil }
    let type = images.bits == 8 ? ElementType.uint8 : .int16
    let memory = empty([images.count, images.valuesPerImage], type)
    let imagesPerChunk = max(1, Self.chunkSize / images.bytesPerImage)
    let chunk = UnsafeMutableRawBufferPointer.allocate(
      byteCount: min(images.count, imagesPerChunk) * images.bytesPerImage, alignment: 64)
    defer { chunk.deallocate() }
    for first in stride(from: 0, to: images.count, by: imagesPerChunk) {
      let indices = first..<min(first + imagesPerChunk, images.count)
      for index in indices {
        let start = (index - first) * images.bytesPerImage
        copy(index, UnsafeMutableRawBufferPointer(rebasing: chunk[start..<start + images.bytesPerImage]))
      }
      // PyTorch's 16-bit integers have a sign: 0 is stored as -32,768.
      if type == .int16 {
        let values = chunk.bindMemory(to: UInt16.self)
        for index in values.indices {
          values[index] ^= 0x8000
        }
      }
      let target = view(memory, [indices.count * images.valuesPerImage], offset: first * images.valuesPerImage)
      guard upload(UnsafeRawBufferPointer(chunk), to: target) else { return nil }
    }
    return memory
  }

  package func images(_ memory: any DeviceMemory, _ images: StoredImages, at indices: [Int]) -> Buffer {
    let rows = call(
      "aten::index_select", .tensor(tensor(of: memory)), .integer(0),
      .tensor(tensor(of: self.indices(copying: indices))), results: 1)
    let sizes = [indices.count, images.valuesPerImage]
    var values = TorchTensor(rows[0], on: self, sizes: sizes, images.bits == 8 ? .uint8 : .int16)
    if images.bits == 16 { values = subtract(values, constant(-32768), factor: 1, sizes: sizes) }
    let scaled = call(
      "aten::div", overload: "Tensor", .tensor(values), .tensor(constant(images.bits == 8 ? 127.5 : 32767.5)),
      results: 1)
    return buffer(subtract(TorchTensor(scaled[0], on: self, sizes: sizes), constant(1), factor: 1, sizes: sizes))
  }

  package func resample(
    _ x: Buffer, size: (batch: Int, height: Int, width: Int, channels: Int), transforms: [Float]
  ) -> Buffer {
    let sizes = [size.batch, size.channels, size.height, size.width]
    let matrices = transforms.withUnsafeBytes { upload($0, count: transforms.count, .float32) }
    let grid = call(
      "aten::affine_grid_generator", .tensor(view(matrices, [size.batch, 2, 3])), .integers(sizes), .bool(false),
      results: 1)
    // The sampler interpolates bilinearly, and takes zeros beyond the edges.
    let result = call(
      "aten::grid_sampler_2d", .tensor(images(x, [size.batch, size.height, size.width, size.channels])),
      .tensor(tensor(grid[0], [size.batch, size.height, size.width, 2])), .integer(0), .integer(0), .bool(false),
      results: 1)
    return buffer(images(result[0], sizes))
  }
}
