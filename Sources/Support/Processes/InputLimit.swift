import Foundation

/// A limit on what users give the program. Readers check it before they spend the time or the memory.
package enum InputLimit: CaseIterable, Sendable {
  case documentBytes, expandedDocument, nesting
  case tableBytes, sheetBytes, tableCells, tableColumns, annotationBytes, values
  case annotatedSide, imageSide, imageValues, arrayBytes, files, images, classes, className
  case folds, combinations, comparisons, trials, hosts

  /// The limit, what it counts, and the bytes of memory that one such unit takes at most if that can be a lot.
  package var definition: (maximum: Int, unit: String, memory: Int?) {
    switch self {
    case .documentBytes: (1_000_000, "bytes of a study file, a host file or a list of classes", nil)
    case .expandedDocument: (2_000_000, "values and characters of a YAML file, with its aliases expanded", nil)
    case .nesting: (100, "levels of nesting in YAML and XML", nil)
    case .tableBytes: (200_000_000, "bytes of a table or a list of images", 8)
    case .sheetBytes: (1_000_000_000, "bytes of a workbook's sheet, unpacked", 4)
    case .tableCells: (30_000_000, "cells of a table", 200)
    case .tableColumns: (100_000, "columns of a table", nil)
    case .annotationBytes: (2_000_000_000, "bytes of a file with annotations", 16)
    case .values: (250_000_000, "values of JSON, or tags and attributes of XML or of a workbook's sheet", 128)
    case .annotatedSide: (65_535, "rows or columns of an image, in annotations and boxes", nil)
    case .imageSide: (16_384, "rows or columns of an image, after larger JPEG, PNG and TIFF files are reduced", nil)
    case .imageValues: (1 << 28, "values of an image or a volume", 16)
    case .arrayBytes: (1 << 31, "bytes of a compressed NumPy array, unpacked", 2)
    case .files: (900_000, "files below a dataset's folder", nil)
    case .images: (400_000, "images of a dataset", nil)
    case .classes: (1_000, "classes", nil)
    case .className: (60, "characters of a class name", nil)
    case .folds: (20, "folds", nil)
    case .combinations: (1_000, "combinations of an arm's choices", nil)
    case .comparisons: (200, "planned comparisons", nil)
    case .trials: (100_000, "trials of a study", nil)
    case .hosts: (1_024, "hosts", nil)
    }
  }

  /// The limit in this process, which is lower than the stated one if the memory is too small for that.
  package var value: Int { min(definition.maximum, definition.memory.map { Self.memory / $0 } ?? .max) }

  /// What an error says was expected, such as `at most 20 folds`.
  package var expectation: String {
    "at most \(value) \(definition.unit)\(value < definition.maximum ? ", since memory is short" : "")"
  }

  private static let memory: Int = {
    var addressSpace = rlimit()
    getrlimit(Int32(RLIMIT_AS.rawValue), &addressSpace)
    // The program and its libraries count towards the address space.
    let pages = (try? String(contentsOfFile: "/proc/self/statm", encoding: .utf8))?.prefix(while: \.isNumber)
    let mapped = (pages.flatMap { Int($0) } ?? 0) * Int(getpagesize())
    return min(AvailableMemory().total, Int(clamping: addressSpace.rlim_cur) - mapped)
  }()
}
