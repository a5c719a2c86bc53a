import Images

extension Augmentation {
  init(flips: [Flip] = [], shift: Double = 0, rotation: Double = 0, noise: Double = 0) {
    self.init()
    self.flips = flips
    self.shift = shift
    self.rotation = rotation
    self.noise = noise
  }
}
