import DatasetSources
import Datasets
import Documents
import Foundation
import Testing

@Suite struct SettingsTests {
  @Test func `decoded settings with an empty range of intensities are invalid`() throws {
    var decoded = try settings("table: table/images.csv\nintensities: {range: [5, 6]}")
    #expect(decoded.validationMessage == nil)
    decoded.intensities = .range(low: 5, high: 5)
    #expect(decoded.validationMessage?.hasPrefix("intensities: invalid bounds") == true)
  }

  @Test func `all fields are parsed`() throws {
    let read = try settings(
      """
      acdc: acdc
      slices: all
      frames: [ES]
      classes: [NOR, DCM]
      relevant: [2]
      regions: {fat: [3], marker: [1]}
      spacing: 1.5
      crop: {size: [128, 120], center: mask}
      size: [64, 60]
      max_resolution: 64
      intensities: {percentiles: [1, 99]}
      color: rgb
      split: {training: 0.6, validation: 0.2, test: 0.2}
      balance: oversample
      """)
    var expected = DatasetSettings(source: .files(.acdc(try Golden.url("acdc").standardizedFileURL.path)))
    expected.slices = .all
    expected.phases = [.endSystole]
    expected.classes = ["NOR", "DCM"]
    expected.maskValues.relevant = [2]
    expected.maskValues.valuesByRegionName = ["fat": [3]]
    expected.maskValues.irrelevant = [1]
    expected.spacing = 1.5
    expected.crop = Crop(size: PixelSize(rows: 128, columns: 120), center: .mask)
    expected.size = PixelSize(rows: 64, columns: 60)
    expected.maxResolution = 64
    expected.intensities = .percentiles(low: 1, high: 99)
    expected.color = .rgb
    expected.splitFractions = SplitFractions(training: 0.6, validation: 0.2, test: 0.2)
    expected.balance = .oversample
    #expect(read == expected)
    #expect(read.name == "acdc")
    let again = try JSONDecoder().decode(DatasetSettings.self, from: JSONEncoder().encode(read))
    #expect(again == read)
  }

  @Test func `missing fields have defaults`() throws {
    let table = try settings("table: table/images.csv")
    let path = try Golden.url("table/images.csv").standardizedFileURL.path
    #expect(table == DatasetSettings(source: .files(.table(path))))
    #expect(try settings("acdc: acdc").maskValues.relevant == [1, 2, 3])
    #expect(try settings("table: table/images.csv\nintensities: full").intensities == .full)
    #expect(
      try settings("table: table/images.csv\nintensities: {range: [-200, 300.5]}").intensities
        == .range(low: -200, high: 300.5))
  }

  @Test func `arrays can be in separate files`() throws {
    let read = try settings(
      """
      npy:
        images: separate/images.npy
        labels: separate/labels.npy
        masks: separate/masks.npy
      """)
    var names = ArrayLocations()
    let folder = try Golden.url("separate").standardizedFileURL.path
    names.images = folder + "/images.npy"
    names.labels = folder + "/labels.npy"
    names.masks = folder + "/masks.npy"
    #expect(read.source == .arrays(names))
    #expect(
      message { _ = try read.prepare(seed: 1) }
        == "\(folder)/images.npy: 2 classes have too few images: `HCM` (2) and `NOR` (2). At least 3 are needed, "
        + "one each for training, validation, test")
  }

  @Test(arguments: [
    (
      "{}", "study.yaml:1: data: expected one of `images`, `folder`, `table`, `npz`, `npy` and `acdc`, found none"
    ),
    (
      "{table: table/images.csv, npz: arrays/all.npz}",
      """
      study.yaml:1: data: expected one of `images`, `folder`, `table`, `npz`, `npy` and `acdc`, found `table` and \
      `npz`
      """
    ),
    ("tables: x", "study.yaml:2: data.tables: unknown field; did you mean `table`?"),
    ("table: {a: b}", "study.yaml:2: data.table: expected a list of tables, found a mapping"),
    (
      "acdc: table/images.csv", "study.yaml:2: data.acdc: expected a directory, found a file at GOLDEN/table/images.csv"
    ),
    ("table: acdc", "study.yaml:2: data.table: expected a table, found a directory at GOLDEN/acdc"),
    ("table: none.csv", "study.yaml:2: data.table: file not found: GOLDEN/none.csv"),
    ("folder: none", "study.yaml:2: data.folder: file not found: GOLDEN/none"),
    ("acdc: acdc\nroot: acdc", "study.yaml:3: data.root: not allowed: it describes a `table`"),
    ("TABLE\nroot: none", "study.yaml:3: data.root: file not found: GOLDEN/none"),
    (
      "TABLE\ncolumns: {picture: a}",
      """
      study.yaml:3: data.columns.picture: unknown field; known are image, mask, box, label, patient, view, slice, \
      split, site, group
      """
    ),
    (
      "npy: {images: a.npy}",
      "study.yaml:2: data.npy.images: file not found: GOLDEN/a.npy"
    ),
    ("npy: {labels: arrays/all.npz}", "study.yaml:2: data.npy: missing field `images`"),
    (
      "TABLE\narrays: {images: x}",
      "study.yaml:3: data.arrays: not allowed: only `npz` has array names"
    ),
    (
      "npz: arrays/all.npz\nslices: all",
      "study.yaml:3: data.slices: not allowed: NumPy datasets have only 2D images"
    ),
    ("TABLE\nframes: [ED]", "study.yaml:3: data.frames: not allowed: only `acdc` has frames"),
    ("acdc: acdc\nframes: [ED, ED]", "study.yaml:3: data.frames: duplicate frame"),
    ("acdc: acdc\nframes: [XX]", "study.yaml:3: data.frames[0]: expected `ED` or `ES`, found `XX`"),
    ("TABLE\nclasses: [a]", "study.yaml:3: data.classes: expected 2 to 1000 classes, found 1"),
    ("TABLE\nclasses: [a, a]", "study.yaml:3: data.classes[1]: duplicate class `a`"),
    ("TABLE\nrelevant: [0]", "study.yaml:3: data.relevant[0]: expected an integer from 1 to 255, found `0`"),
    ("TABLE\nrelevant: [1, 1]", "study.yaml:3: data.relevant[1]: duplicate mask value 1"),
    (
      "TABLE\nrelevant: [1]\nregions: {fat: [1]}",
      "study.yaml:4: data.regions: mask value 1 is in two regions"
    ),
    ("TABLE\nspacing: 0", "study.yaml:3: data.spacing: expected a number from 0.01 to 100.0, found `0`"),
    ("TABLE\nsize: [32]", "study.yaml:3: data.size: expected rows and columns, such as [128, 128], found a list"),
    ("TABLE\nsize: [27, 32]", "study.yaml:3: data.size[0]: expected an integer from 28 to 2048, found `27`"),
    ("TABLE\nmax_resolution: 32", "study.yaml:3: data.max_resolution: not allowed without `size`"),
    (
      "TABLE\nsize: [32, 40]\nmax_resolution: 41",
      "study.yaml:4: data.max_resolution: expected an integer from 8 to 40, the longer side of `size`, found `41`"
    ),
    ("TABLE\ncrop: {center: mask}", "study.yaml:3: data.crop: missing field `size`"),
    (
      "TABLE\ncrop: {size: [8, 8], center: heart}",
      "study.yaml:3: data.crop.center: expected `mask` or `image`, found `heart`"
    ),
    (
      "TABLE\ncrop: {size: [8, 8]}",
      "study.yaml:1: data: missing field `size`: required unless each side of the crop is 28 to 2048 pixels"
    ),
    (
      "TABLE\nintensities: {}",
      "study.yaml:3: data.intensities: expected either `percentiles` or `range`, found neither"
    ),
    (
      "TABLE\nintensities: {percentiles: [5, 1]}",
      "study.yaml:3: data.intensities.percentiles: expected two numbers in ascending order, found 5.0 and 1.0"
    ),
    (
      "TABLE\nintensities: auto",
      """
      study.yaml:3: data.intensities: expected `full`, `{percentiles: [low, high]}` or `{range: [low, high]}`, found \
      `auto`
      """
    ),
    ("TABLE\ncolor: red", "study.yaml:3: data.color: expected `gray` or `rgb`, found `red`"),
    (
      "TABLE\nsplit: {training: 0.7, validation: 0.1, test: 0.1}",
      "study.yaml:3: data.split: expected fractions with a sum of 1, found 0.9"
    ),
    ("TABLE\nsplit: {training: 0.7}", "study.yaml:3: data.split: missing field `validation`"),
    (
      "TABLE\nbalance: both", "study.yaml:3: data.balance: expected `none`, `oversample` or `undersample`, found `both`"
    ),
  ])
  func `errors state the line and the field`(yaml: String, expected: String) throws {
    let yaml = yaml.replacingOccurrences(of: "TABLE", with: "table: table/images.csv")
    let golden = try Golden.url("").standardizedFileURL.path
    #expect(message { _ = try settings(yaml) }?.replacingOccurrences(of: golden, with: "GOLDEN") == expected)
  }

  @Test func `without a directory, files are not checked`() throws {
    let document = try DocumentField(document: "table: none.csv", file: "study.yaml", expected: "a study")
    #expect(try DatasetSettings(document, directory: nil).source == .files(.table("none.csv")))
  }
}
