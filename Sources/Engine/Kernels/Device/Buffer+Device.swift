extension Buffer {
  /// The device that holds the elements; `nil` if they are in main memory.
  package var device: (any Device)? { deviceMemory?.device }

  /// The format in which the elements are stored. In main memory, it is always Float32.
  package var format: FloatFormat { deviceMemory?.format ?? .float32 }

  /// Returns this buffer, or a copy in another format that is kept as long as this buffer.
  package func converted(to format: FloatFormat) -> Buffer {
    guard format != self.format, let device else { return self }
    return cached(.converted) { device.copies(of: [self], as: format)[0] }
  }

  /// This buffer, or its copy in the memory of the default device.
  package var onDefaultDevice: Buffer {
    guard deviceMemory == nil, let device = DefaultDevice.current else { return self }
    return withExtendedLifetime(self) { device.buffer(copying: UnsafeBufferPointer(start: pointer, count: count)) }
  }

  /// The same as `onDefaultDevice`, but the copy is kept as long as this buffer, as the weights of a model should be.
  package var keptOnDefaultDevice: Buffer {
    guard deviceMemory == nil, let device = DefaultDevice.current else { return self }
    return cached(.copy(on: ObjectIdentifier(device))) { onDefaultDevice }
  }
}

extension [Buffer] {
  /// The device that holds any of the buffers; `nil` if all are in main memory.
  package var device: (any Device)? { lazy.compactMap(\.device).first }

  /// Makes the copies that `Buffer.converted` returns, all with one operator.
  package func prepareConversions(to format: FloatFormat) {
    let missing = filter { $0.format != format && !$0.isCached(.converted) }
    guard let device = missing.device else { return }
    for (buffer, copy) in zip(missing, device.copies(of: missing, as: format)) {
      _ = buffer.cached(.converted) { copy }
    }
  }

  /// Whether all elements are finite. From a device, only one number is read.
  package var areFinite: Bool {
    guard let device else { return allSatisfy(\.isFinite) }
    // 0 times infinity is NaN.
    let zeros = device.apply(.affine(scale: 0, offset: 0), to: device.joined(self))
    return device.sum(zeros, from: [zeros.count], to: .scalar)[0].isFinite
  }
}

/// Returns the device that holds either operand, or `nil` if both are in main memory. If only one is on the device, the
/// device's methods copy the other one.
@inline(__always) func commonDevice(_ a: Buffer, _ b: Buffer) -> (any Device)? {
  a.device ?? b.device
}
