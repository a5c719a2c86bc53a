import Documents
import Foundation
import Images

/// A dataset with a folder per class, which may be in folders such as `train`, `val` and `test`, or contain them, and
/// have other subfolders. Folders such as `images` have no meaning.
///
/// Without class folders, the class of an image is the category of its objects, as in datasets for object detection.
/// Masks are recognized wherever they are, and are no images.
struct FolderLayout {
  private let path: String
  private let settings: DatasetSettings
  private let folder: DatasetFolder
  private let images: [Image]
  private let unsupportedImages: [Image]
  private let masks: FoundMasks

  /// The DICOM scans, by the path of their first file.
  private let scans: [String: Scans.Scan]

  /// The classes that files such as `val/val_annotations.txt` in Tiny ImageNet list, by the path without `images`.
  private var listedClasses: [String: String] = [:]

  private var notes: [ManifestNote] = []
  private var unusableFiles: [UnusableFile] = []

  private struct Image {
    let path: String
    let name: Substring
    private let allFolders: [Substring]

    /// The folders in the path, outermost first, without folders such as `images` and those around the whole dataset.
    private(set) var folders: [Substring]

    init(_ path: String) {
      self.path = path
      let components = path.split(separator: "/")
      name = components.last ?? ""
      allFolders = components.dropLast()
      folders = allFolders.filter { !ImagePath.imageFolders.contains($0.lowercased()) }
    }

    /// The path of a file in the same folders.
    func neighbor(_ name: Substring) -> String {
      let folders = allFolders.filter { !ImagePath.imageFolders.contains($0.lowercased()) }
      return (folders + [name]).joined(separator: "/")
    }

    func droppingOuterFolders(_ count: Int) -> Image {
      var image = self
      image.folders = Array(folders.dropFirst(count))
      return image
    }

    /// The folders that contain the first one with one of these names; `nil` if there is none.
    func parents(of names: Set<String>) -> ArraySlice<Substring>? {
      allFolders.firstIndex { names.contains($0.lowercased()) }.map { allFolders[..<$0] }
    }
  }

  /// Lists the images of a folder. The classes may be defined by the annotations of the settings.
  static func manifest(path: String, _ settings: DatasetSettings) throws -> DatasetManifest {
    var layout = try FolderLayout(path: path, settings)
    return try layout.manifest()
  }

  fileprivate static func manifestWithOptionalClasses(path: String) throws -> DatasetManifest {
    var settings = DatasetSettings(source: .folder(path: path))
    settings.maskSearch = .automatic
    let layout = try FolderLayout(path: path, settings)
    var manifest = DatasetManifest(entries: try layout.unlabeledEntries(), randomSplits: [], notes: layout.notes)
    manifest.unusableFiles = try layout.unusable(layout.unsupportedImages)
    layout.addRecognizedMasks(to: &manifest)
    let listed = Set(layout.images.map(\.path))
    let masks = layout.scans.values.flatMap { scan in
      (listed.contains(scan.path) ? [] : [scan.name]) + scan.segmentations.map(\.path)
    }.uniqued().sorted()
    if let example = masks.first {
      manifest.notes.append(.omission("Left out \(masks.count.counted("mask")), such as \(quoted(example))."))
    }
    return manifest
  }

  private init(path: String, _ settings: DatasetSettings) throws {
    self.path = path
    self.settings = settings
    // Folders of links are a common way to sort images into classes without copying them.
    folder = DatasetFolder(URL(fileURLWithPath: path), followsLinks: true)
    var allImages: [Image] = []
    var unsupported: [Image] = []
    var others: [String] = []
    let tree = try FileTree(below: folder.url)
    for file in tree.files {
      let image = Image(file)
      if ImageFileName.isVisibleImage(file) || Self.isDICOM(file, in: folder) {
        allImages.append(image)
      } else if ImageFileName.unsupportedFormatProblem(file) != nil {
        unsupported.append(image)
      } else if file.hasSuffix("_annotations.txt") {
        // A line has the name of an image and its class, separated by a tab.
        let list = folder.url.appending(path: file).path
        let text = try withErrorLocation(list) {
          try DocumentFile.text(path: list, expected: "a list of images", maxBytes: 100_000_000)
        }
        for cells in text.split(whereSeparator: \.isNewline).map({ $0.split(separator: "\t") }) where cells.count > 1 {
          listedClasses[image.neighbor(cells[0])] = String(cells[1])
        }
      } else if (file.lowercased().hasSuffix(".txt") && settings.annotations == nil)
        || !AnnotationFiles.hasExtension(file)
      {
        // Annotations are often beside the images, but texts have many other purposes.
        others.append(file)
      }
    }
    let found = Scans(allImages.map(\.path), in: folder.url)
    let scans = Dictionary(uniqueKeysWithValues: found.images.map { ($0.path, $0) })
    self.scans = scans
    notes = found.notes
    allImages.removeAll { scans[$0.path] == nil }
    let masks = MaskFinder.masks(among: found.images.map(\.file), classes: settings.classes ?? [])
    self.masks = masks
    // Folders such as `masks` beside `images` contain no images.
    let parents = Set(allImages.compactMap { $0.parents(of: ImagePath.imageFolders) })

    func isMask(_ image: Image) -> Bool {
      image.parents(of: ImagePath.annotationFolders).map(parents.contains) ?? false
    }

    allImages.removeAll(where: isMask)
    unsupported.removeAll(where: isMask)
    let maskFolders = Self.maskFolders(allImages)
    allImages.removeAll { image in
      masks.paths.contains(scans[image.path]?.name ?? "")
        || image.folders.prefix(1).contains(where: maskFolders.contains)
    }
    let outerFolders = Self.outerFolders(of: allImages + unsupported, settings)
    images = allImages.map { $0.droppingOuterFolders(outerFolders.count) }
    unsupportedImages = unsupported.map { $0.droppingOuterFolders(outerFolders.count) }
    if !outerFolders.isEmpty {
      notes.append("The classes are the folders in \(quoted(outerFolders.joined(separator: "/"))).")
    }
    note(ignored: others, "files that are not images", areImages: false)
    note(ignored: tree.emptyFolders, "empty folders", areImages: false)
  }

  /// Returns the folders that enclose all class or split folders, outermost first. Repositories and unpacked archives
  /// have such folders.
  private static func outerFolders(of images: [Image], _ settings: DatasetSettings) -> [Substring] {
    // With annotations, a single folder means that they define the classes.
    guard settings.annotations == nil else { return [] }
    var outer: [Substring] = []
    while true {
      let names = Set(images.compactMap { $0.folders.dropFirst(outer.count).first })
      guard let name = names.first else { return [] }
      let isClass = settings.classes?.contains(String(name)) == true
      guard names.count == 1, !isClass, DatasetSplit(name: String(name)) == nil else { return outer }
      outer.append(name)
    }
  }

  /// Whether a file is a DICOM file without an extension, which many scanners omit.
  private static func isDICOM(_ file: String, in folder: DatasetFolder) -> Bool {
    guard ImageFileName(file).fileExtension == nil, let url = try? folder.existingFile(file, location: "") else {
      return false
    }
    return ImageDecoder.isDICOM(url)
  }

  private mutating func note(ignored files: [String], _ description: String, areImages: Bool = true) {
    guard let first = files.first else { return }
    let text = "Ignored \(description): \(files.count), such as \(quoted(first))."
    notes.append(ManifestNote(text, isOmission: areImages))
  }

  /// Folders such as `masks` if it contains `masks/cat` for the images in `cat`. Otherwise, `masks` is a class.
  private static func maskFolders(_ images: [Image]) -> Set<Substring> {
    let names = Set(images.compactMap(\.folders.first))
    let candidates = names.filter {
      $0.lowercased().hasPrefix("mask") || ImagePath.annotationFolders.contains($0.lowercased())
    }
    return candidates.filter { candidate in
      images.contains { image in
        guard image.folders.first == candidate, let subfolder = image.folders.dropFirst().first else { return false }
        return subfolder != candidate && names.contains(subfolder)
      }
    }
  }

  /// The folders of splits at a level of the folder tree, from 0. A single split name among others is probably a class.
  private func splitFolders(level: Int) -> [Substring: DatasetSplit] {
    let names = Set(images.compactMap { $0.folders.dropFirst(level).first })
    var splits: [Substring: DatasetSplit] = [:]
    for name in names {
      splits[name] = DatasetSplit(name: String(name))
    }
    return splits.values.contains(.training) && (splits.count > 1 || names.count == 1) ? splits : [:]
  }

  /// Whether the folders at a level are patient folders, which contain the folders of the classes.
  private func hasPatientFolders(level: Int) -> Bool {
    var outerNames: [Substring: Set<Substring>] = [:]
    for image in images where image.folders.count > level + 1 {
      outerNames[image.folders[level + 1], default: []].insert(image.folders[level])
    }
    let names = Set(images.compactMap { $0.folders.dropFirst(level).first })
    // Few patients have images of a rare class, but most classes have images of several patients.
    let sharedCount = outerNames.values.count { $0.count > 1 }
    let areMostShared = 2 * sharedCount > outerNames.count
    guard names.count > outerNames.count, names.allSatisfy(ImageNameParts.isPatient(folder:)) else { return false }
    let includesListedClass = settings.classes?.contains { names.contains($0[...]) } == true
    let canSubfoldersBeClasses =
      ClassName.allowedCount.contains(outerNames.count)
      && !outerNames.keys.allSatisfy(ImageNameParts.isPatient(folder:))
    return !includesListedClass && areMostShared && canSubfoldersBeClasses
  }

  /// Rejects a class folder that is one DICOM series, as in the folder of a single patient.
  private func checkForSeries(_ classes: Set<String>) throws {
    let series = scans.values.filter { $0.pixels.isVolume && classes.contains($0.name) }.map(\.name)
    guard let name = series.min() else { return }
    let error = DatasetError(
      path,
      """
      the folder \(quoted(name)) is a single DICOM series, not a class. A study needs several patients of each class: \
      name the folder that contains all patients, or describe their paths in `images`
      """)
    // Only if all folders are series can they be patients, whose classes a table may have.
    throw series.count == classes.count ? error.lackingClasses : error
  }

  /// Rejects folders of patients without folders of classes, which would become the classes.
  private func checkForPatients(_ classes: Set<String>) throws {
    let namesPatients = classes.allSatisfy { ImageNameParts(path: $0, className: "").namesPatient }
    // Names such as `D007` can also be classes, but not with fewer images than there are splits.
    let isNumbered = classes.allSatisfy { ImageNameParts.isPatient(folder: $0[...]) }
    let hasFewImages = images.count < DatasetSplit.allCases.count * classes.count
    // Names such as `TCGA_4941_19960909` denote visits. For volumes, a single number suffices.
    let minNumbers = scans.values.contains(where: \.pixels.isVolume) ? 1 : 2
    let areVisits = classes.count > 10 && classes.allSatisfy { $0.split { !$0.isNumber }.count >= minNumbers }
    guard namesPatients || areVisits || (isNumbered && hasFewImages), let name = classes.min() else { return }
    throw DatasetError(
      path,
      """
      the folders, such as \(quoted(name)), seem to be patients or series, not classes. Put them into a folder per \
      class, or name the parts of the paths in `images`. If they are the classes, name them in `classes`
      """
    ).lackingClasses
  }

  private mutating func manifest() throws -> DatasetManifest {
    guard images.count <= DatasetManifest.maxImages else {
      throw DatasetError(path, expected: "at most \(DatasetManifest.maxImages) images", found: "\(images.count)")
    }
    let entries = try entriesOfFolders()
    var manifest = DatasetManifest(entries: entries, randomSplits: [], notes: notes)
    manifest.unusableFiles = unusableFiles
    addRecognizedMasks(to: &manifest)
    return manifest
  }

  private func unusable(_ unsupported: [Image]) throws -> [UnusableFile] {
    try unsupported.map { image in
      let error = DatasetError(path, ImageFileName.unsupportedFormatProblem(image.path) ?? "")
      return try UnusableFile(image.path, error.caused(by: .unsupportedFile))
    }
  }

  private func addRecognizedMasks(to manifest: inout DatasetManifest) {
    guard !masks.paths.isEmpty, settings.maskFolder == nil, settings.annotations == nil,
      settings.maskSearch != .disabled
    else { return }
    // Study files name a folder such as `masks` beside the classes if it is to be used, and so can omit it on purpose.
    let isOptional = masks.paths.allSatisfy { path in
      ImagePath.annotationFolders.contains(path.prefix { $0 != "/" }.lowercased())
    }
    if isOptional, settings.maskSearch == nil, let example = masks.paths.min() {
      manifest.notes.append(
        "Files such as \(quoted(example)) seem to be masks, and are not used. To use them, set `masks: auto`.")
      return
    }
    masks.add(to: &manifest)
    if let example = masks.unpairedPaths.min() {
      manifest.notes.append(
        "Ignored masks that belong to no single image: \(masks.unpairedPaths.count), such as \(quoted(example)).")
    }
  }

  /// The entries of all images without their classes, in the splits of their folders.
  private func unlabeledEntries() throws -> [ManifestEntry] {
    let splits = [0, 1].map(splitFolders).first { !$0.isEmpty } ?? [:]
    return try images.map { image in
      try entry(image.path, label: nil, split: image.folders.lazy.compactMap { splits[$0] }.first)
    }
  }

  /// The images in folders of classes or, without such folders, those with annotated objects.
  private mutating func entriesOfFolders() throws -> [ManifestEntry] {
    var splits = splitFolders(level: 0)
    // The positions of the class and the split among an image's folders.
    var classLevel = splits.isEmpty ? 0 : 1
    var splitLevel = splits.isEmpty ? 1 : 0
    if splits.isEmpty {
      splits = splitFolders(level: splitLevel)
      // Other subfolders of class folders have no meaning.
      if !images.allSatisfy({ $0.folders.count > 1 && splits[$0.folders[1]] != nil }) { splits = [:] }
    }
    if splits.isEmpty || splitLevel == 0 {
      while hasPatientFolders(level: classLevel) {
        classLevel += 1
      }
      splitLevel = splits.isEmpty ? classLevel + 1 : 0
    }

    // The class and the split of an image; `nil` for an image outside the folders of classes.
    func position(_ image: Image) -> (label: String, split: DatasetSplit?)? {
      let split = image.folders.dropFirst(splitLevel).first.flatMap { splits[$0] }
      guard splits.isEmpty || split != nil else { return nil }
      if let classFolder = image.folders.dropFirst(classLevel).first { return (String(classFolder), split) }
      guard let label = listedClasses[image.neighbor(image.name)] else { return nil }
      return (label, split)
    }

    var entries: [ManifestEntry] = []
    var ignored: [String] = []
    for image in images {
      guard let (label, split) = position(image) else {
        ignored.append(image.path)
        continue
      }
      entries.append(try entry(image.path, label: label, split: split))
    }
    if let annotations = settings.annotations, Set(entries.map(\.label)).count < 2 {
      entries = try annotatedEntries(annotations)
      unusableFiles = try unusable(unsupportedImages)
    } else {
      if settings.annotations != nil, settings.maskFolder != nil {
        throw DatasetError(
          path, "folders define the classes, and `masks` the masks. Remove `annotations`, which have no effect")
      }
      ignored += unsupportedImages.filter { position($0) == nil }.map(\.path)
      note(ignored: ignored, "images outside the folders of classes")
      let classes = Set(entries.map(\.label))
      // The folder of a class whose images cannot be read would otherwise be ignored.
      let lost = unsupportedImages.first { image in
        guard let label = position(image)?.label else { return classes.isEmpty }
        return !classes.contains(label) && settings.classes?.contains(label) != false
      }
      if let problem = lost.flatMap({ ImageFileName.unsupportedFormatProblem($0.path) }) {
        throw DatasetError(path, problem)
      }
      unusableFiles = try unusable(unsupportedImages.filter { position($0).map { classes.contains($0.label) } == true })
      try checkClasses(classes, hasOtherImages: !ignored.isEmpty)
      if splits.isEmpty, classLevel == 0 { try checkOuterFolders() }
      if settings.classes == nil {
        try checkForPatients(classes)
        try checkForSeries(classes)
      }
    }
    return entries
  }

  /// Rejects class folders that seem to be split folders, and notes that the real class folders may be inside them.
  private mutating func checkOuterFolders() throws {
    var subfolders: [Substring: Set<Substring>] = [:]
    for image in images where image.folders.count > 1 {
      subfolders[image.folders[0], default: []].insert(image.folders[1])
    }
    let names = subfolders.keys.sorted()
    let common = names.dropFirst().reduce(subfolders[names.first ?? ""] ?? []) { $0.intersection(subfolders[$1] ?? []) }
    guard names.count > 1, names.count == Set(images.compactMap(\.folders.first)).count, common.count > 1 else {
      return
    }
    let outer = names.prefix(2)
    let inner = common.sorted().prefix(2)

    func list(_ names: some Sequence<Substring>) -> String {
      names.map { quoted(String($0)) }.joined(separator: " and ")
    }

    guard !names.contains(where: { DatasetSplit(name: String($0)) != nil }) else {
      throw DatasetError(
        path,
        """
        \(list(outer)) contain the same folders, \(list(inner)). If these are the classes, name the outer folders \
        `train`, `val` and `test`, and move others elsewhere
        """
      ).lackingClasses
    }
    notes.append(
      """
      The classes are the outer folders, such as \(list(outer)), although they contain the same folders, \(list(inner)).
      """
    )
  }

  /// The images whose annotated objects all have the same category, which becomes the class.
  private mutating func annotatedEntries(_ annotations: String) throws -> [ManifestEntry] {
    let files = try AnnotationFiles(path: annotations)
    // Categories such as `ruler`, which models should ignore, are no classes.
    let otherRegions = settings.maskValues.valuesOfOtherRegions
    let otherCategories = settings.maskValues.labels.filter { otherRegions.contains($0.value) }.map(\.name)
    let entries = try unlabeledEntries()
    var categories = [Set<String>](repeating: [], count: entries.count)
    let matcher = ImageMatcher(entries)
    let indices = try matcher.imageIndices(for: files.images.map(\.imagePaths), location: annotations)
    for (annotated, index) in zip(files.images, indices) {
      guard let index else { continue }
      let found = annotated.objects.map(\.category).filter { category in
        settings.classes?.contains(category) ?? !otherCategories.contains(category)
      }
      for entry in matcher.images[index].entryIndices {
        categories[entry].formUnion(found)
      }
    }

    func names(where isIgnored: (Int) -> Bool) -> [String] {
      entries.indices.filter { isIgnored(categories[$0].count) }.map { entries[$0].name }
    }

    note(ignored: names { $0 == 0 }, "images without annotated objects")
    note(ignored: names { $0 > 1 }, "images with objects of several categories, since an image has one class")
    let classes = Set(categories.filter { $0.count == 1 }.joined())
    guard classes.count > 1 else {
      throw DatasetError(
        annotations, expected: "images with objects of different categories, which define the classes",
        found: classes.first.map { "only \(quoted($0))" } ?? "none")
    }
    return try zip(entries, categories).compactMap { entry, categories in
      guard categories.count == 1, let category = categories.first else { return nil }
      guard ClassName.isValid(category) else {
        throw DatasetError(annotations, expected: "a category with \(ClassName.requirement)", found: quoted(category))
      }
      var entry = entry
      entry.label = category
      return entry
    }
  }

  /// - Parameter label: the folder's name; `nil` if the image has no class, or annotations define it.
  private func entry(_ file: String, label: String?, split: DatasetSplit?) throws -> ManifestEntry {
    let location = "\(path)/\(file)"
    if let label, !ClassName.isValid(label) {
      throw DatasetError(location, expected: "a folder with \(ClassName.requirement)", found: quoted(label))
    }
    guard let scan = scans[file] else { throw DatasetError(location, "expected a \(ImageFileName.formats) file") }
    return ManifestEntry(
      pixels: scan.pixels, mask: MaskSource(scan.segmentations.map(\.pixels)), label: label ?? "",
      patient: .unknown(file: scan.name), split: split, location: "\(path)/\(scan.name)", name: scan.name)
  }

  private func checkClasses(_ classes: Set<String>, hasOtherImages: Bool) throws {
    guard classes.count < 2 else { return }
    let expected = "a folder per class with images, such as \(path)/cat and \(path)/dog"
    let found: String
    if let name = classes.first {
      let advice = masks.paths.isEmpty ? "" : ". If the masks are images of a class, list all classes in `classes`"
      found = "only \(quoted(name))\(advice)"
    } else if hasOtherImages {
      found = """
        images that are not in folders. Move them, list them in a `table`, or set `images` or `annotations` if names \
        or objects define the classes
        """
    } else {
      found = "no images"
    }
    throw DatasetError(path, expected: expected, found: found).lackingClasses
  }
}

extension DatasetManifest {
  /// Lists all images below a folder, whatever their classes, with the masks that are recognized among its files.
  package init(unlabeledImagesIn path: String) throws {
    self = try FolderLayout.manifestWithOptionalClasses(path: path)
  }
}
