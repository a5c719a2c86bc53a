import Images

/// What keeps two promises while images are prepared: equal values give equal pixels, however they are stored, and
/// nothing outside the region of an image changes the pixels in it.
package struct PreparationRules: Codable, Sendable, Equatable {
  /// What is known of the region of an image before a model has seen it.
  package enum Region: Codable, Sendable, Equatable {
    /// The box, within the black bars of an image if it has any.
    case center(CenterBox)

    /// The region may be anywhere, so that no pixel may decide how the others are scaled.
    case objects

    /// No part of the images is irrelevant.
    case nowhere
  }

  /// The release since which datasets are surveyed, and searched for copies, in a certain way.
  package enum Edition: Int, Codable, Sendable {
    case version6 = 6
  }

  package var region: Region

  /// `nil` in studies and models of version 5.
  package var edition: Edition? = .version6

  /// The values of most files; `nil` until a dataset is read. It is passed on, so that new files are scaled alike.
  package var usualValues: UsualValues?

  package init(region: Region = .center(.standard), usualValues: UsualValues? = nil) {
    self.region = region
    self.usualValues = usualValues
  }

  package var centerBox: CenterBox? { if case .center(let box) = region { box } else { nil } }

  /// The part of an image in which its percentiles are measured.
  package var measuredBox: CenterBox { centerBox ?? .standard }

  /// Whether the rules, which may come from a model's file, can be applied.
  package var isValid: Bool { measuredBox.isValid && usualValues?.commonScaling?.isValid != false }
}

/// What the values in most files of a dataset mean.
package struct UsualValues: Codable, Sendable, Equatable {
  package enum Scale: String, Codable, Sendable, CaseIterable {
    /// The integers from 0, black, to 255, white.
    case bytes

    /// The same levels, divided by 255.
    case fractions

    /// Each DICOM file states the window in which it is displayed.
    case windows

    /// The same for CT files, whose Hounsfield units mean the same in any other file.
    case ctWindows

    /// Nothing says which values are black and white.
    case measurements
  }

  package let scale: Scale

  /// The type of most files.
  package let bitDepth: BitDepth

  /// The range by which all measurements are scaled; `nil` for the percentiles of each file, if no range fits
  /// them, and in version 5.
  package let commonScaling: IntensityScaling?

  /// Whether most files have black bars, whatever their class. These are cut off. Other bars may be a shortcut, which
  /// cutting would carry into the center.
  package let hasBars: Bool

  package init(scale: Scale, bitDepth: BitDepth, commonScaling: IntensityScaling? = nil, hasBars: Bool = false) {
    self.hasBars = hasBars
    self.scale = scale
    self.bitDepth = bitDepth
    self.commonScaling = commonScaling
  }
}

/// The range of the intensities of a file.
package enum BitDepth: String, Codable, Sendable, CaseIterable {
  /// 0 is black and 255 white: image files of 8 bits and arrays of type `uint8`.
  case uint8

  /// 0 is black and 65,535 white: image files of 16 bits.
  case uint16

  /// The range is not defined, as in gray DICOM files, volumes, and arrays that are not `uint8`.
  case unknown
}
