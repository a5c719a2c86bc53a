// swift-tools-version: 6.2
import PackageDescription

/// The kernels and the loops over pixels require AVX2 and FMA, and the microkernels are also compiled for AVX-512. All
/// other modules are compiled for the baseline, so that the program starts on any CPU and can report what it lacks.
#if arch(x86_64)
  let vectorInstructions = ["-Xcc", "-march=x86-64-v3"]
  let wideVectorInstructions = ["-Xcc", "-march=x86-64-v4"]
  let wideMicrokernels: [Target.Dependency] = ["Microkernels16"]
#else
  let vectorInstructions: [String] = []
  let wideVectorInstructions: [String] = []
  let wideMicrokernels: [Target.Dependency] = []
#endif

/// The flags of the kernels. Like `optimized` below, they take precedence over the optimization level of the build.
let unchecked = ["-Xfrontend", "-Ounchecked"]

let logging = Target.Dependency.product(name: "Logging", package: "swift-log")
let protobuf = Target.Dependency.product(name: "SwiftProtobuf", package: "swift-protobuf")

/// Sets the paths of modules to `Sources/GROUP/MODULE`.
func group(_ folder: String, _ modules: [Target]) -> [Target] {
  for module in modules { module.path = "Sources/\(folder)/\(module.name)" }
  return modules
}

// Kernels are compiled with -Ounchecked, since bounds and overflow checks slow down inner loops. This also removes
// preconditions, so callers must check shapes.
//
// `Microkernels8` and `Microkernels16` contain symbolic links to the same files in `MicrokernelSources`, for SIMD
// registers of 8 and 16 floats. `Kernels` selects one of them at launch.
let engine = group(
  "Engine",
  [
    .target(name: "Microkernels"),
    .target(
      name: "Microkernels8", dependencies: ["CProcessor", "Microkernels"],
      swiftSettings: [.unsafeFlags(unchecked + vectorInstructions)]),
    .target(
      name: "Microkernels16", dependencies: ["CProcessor", "Microkernels"],
      swiftSettings: [.define("LANES16"), .unsafeFlags(unchecked + wideVectorInstructions)]),
    .target(
      name: "Kernels",
      dependencies: ["COneDNN", "CProcessor", "Microkernels", "Microkernels8", "Parallelism"] + wideMicrokernels,
      swiftSettings: [.unsafeFlags(unchecked + vectorInstructions)]),
    .target(name: "Autodiff", dependencies: ["Kernels"]),
    .target(
      name: "Networks", dependencies: ["Autodiff", "Files", "Kernels", "Randomness", "Registry"]),
    .target(
      name: "Attribution", dependencies: ["Autodiff", "Kernels", "Networks", "Randomness", "Registry", "Statistics"]),
    .target(
      name: "ModelExchange", dependencies: ["Autodiff", "Files", "Kernels", "Networks", protobuf]),
    .target(name: "PyTorch", dependencies: ["CTorchCalls", "Files", "Kernels", "Processes"]),
  ])

let images = group(
  "Images",
  [
    .target(
      name: "Images",
      dependencies: ["CImageFormats", "CNIfTI", "CZlib", "Documents", "Files", "Processes", "Randomness"]),
    .target(
      name: "PixelProcessing",
      dependencies: ["DatasetSources", "Documents", "Images", "Parallelism", "Processes", "Statistics"]),
    .target(
      name: "DatasetSources", dependencies: ["Documents", "Files", "Images", "Parallelism", "Processes"]),
    .target(
      name: "Columns",
      dependencies: ["DatasetSources", "Documents", "Images", "Parallelism", "PixelProcessing", "Processes"]),
    .target(
      name: "Datasets",
      dependencies: [
        "Columns", "DatasetSources", "Documents", "Files", "Images", "Parallelism", "PixelProcessing", "Processes",
        "Randomness",
        "Statistics",
      ]),
    .target(name: "Demos", dependencies: ["DatasetSources", "Datasets", "Images", "Randomness"]),
  ])

let study = group(
  "Study",
  [
    .target(name: "Search", dependencies: ["Randomness"]),
    .target(
      name: "Studies",
      dependencies: [
        "Attribution", "DatasetSources", "Datasets", "Demos", "Documents", "Evaluation", "Files", "Images", "Kernels",
        "Mitigations",
        "ModelExchange", "Models", "Networks", "PixelProcessing", "Processes", "Randomness", "Search",
      ]),
  ])

let training = group(
  "Training",
  [
    .target(
      name: "Models",
      dependencies: [
        "Attribution", "Autodiff", "DatasetSources", "Datasets", "Documents", "Files", "Images", "Kernels",
        "ModelExchange", "Networks", "Parallelism", "Processes", "Randomness", "Statistics",
      ]),
    .target(
      name: "Mitigations",
      dependencies: [
        "Attribution", "Autodiff", "Files", "Images", "Kernels", "Models", "Networks", "Randomness", "Registry",
      ]),
    .target(
      name: "Evaluation",
      dependencies: [
        "Attribution", "Datasets", "Demos", "Documents", "Images", "Kernels", "Mitigations", "Models", "Parallelism",
        "Randomness", "Statistics",
      ]),
    .target(
      name: "Training",
      dependencies: [
        "Attribution", "Autodiff", "DatasetSources", "Datasets", "Evaluation", "Files", "Images", "Kernels",
        "Mitigations", "Models",
        "Networks", "Parallelism", "Processes", "Randomness", "Statistics", "Studies", "TrialResults",
      ]),
    .target(
      name: "Masking",
      dependencies: [
        "Autodiff", "DatasetSources", "Datasets", "Documents", "Evaluation", "Files", "Images", "Kernels",
        "Mitigations", "Models", "Networks", "Parallelism", "PixelProcessing", "Processes", "Randomness", "Statistics",
        "Studies", "Training",
      ]),
  ])

let sweep = group(
  "Sweep",
  [
    .target(name: "Coordination", dependencies: ["Randomness"]),
    .target(
      name: "Cluster",
      dependencies: ["CSQLite", "Coordination", "Documents", "Files", "Processes", "SQLite", "ZeroMQ", logging]),
    .target(
      name: "Launchers",
      dependencies: [
        "Cluster", "Coordination", "Documents", "Files", "Processes", "Randomness", "SQLite", "Terminal", "ZeroMQ",
        logging,
      ]),
    .target(name: "Terminal", dependencies: ["Cluster", "Coordination", "Documents", logging]),
    .target(name: "Dashboard", dependencies: ["CMicroHTTPD", "Cluster", "DashboardPage", "Files", "Processes"]),
    // On its own, since the compiler takes seconds for embedded files.
    .target(
      name: "DashboardPage",
      resources: [
        "page.html", "style.css", "helpers.js", "progress.js", "charts.js", "plots.js", "tables.js",
        "logs.js", "search.js", "token.js",
        "results.js", "heatmaps.js", "connection.js", "masks.html", "masks.css", "masks.js",
      ].map { .embedInCode($0) }),
    .target(
      name: "StudyRuns",
      dependencies: [
        "Attribution", "COneDNN", "Cluster", "Conclusions", "Coordination", "Dashboard", "DatasetSources", "Datasets",
        "Documents", "Evaluation", "Files", "Images", "Kernels", "Launchers", "Models", "Networks", "Parallelism",
        "Processes", "PyTorch",
        "Report", "SQLite", "Search", "Statistics", "Studies", "Terminal", "Training", "TrialResults", "ZeroMQ",
        logging,
      ]),
  ])

let results = group(
  "Results",
  [
    .target(name: "Statistics"),
    .target(
      name: "TrialResults",
      dependencies: [
        "Attribution", "DatasetSources", "Datasets", "Documents", "Evaluation", "Files", "Images", "Kernels",
        "Mitigations", "Models",
        "Search", "Statistics", "Studies",
      ]),
    .target(
      name: "Conclusions",
      dependencies: [
        "Mitigations", "Attribution", "Datasets", "Documents", "Evaluation", "Images", "Models", "Search", "Statistics",
        "Studies",
        "TrialResults",
      ]),
    .target(
      name: "Report",
      dependencies: [
        "Attribution", "Conclusions", "Datasets", "Documents", "Evaluation", "Files", "Images", "Mitigations", "Models",
        "Parallelism", "Search", "Statistics", "Studies", "TrialResults",
      ]),
  ])

let support = group(
  "Support",
  [
    .target(name: "Files", dependencies: ["COpenSSL", "CSodium"]),
    .target(name: "Documents", dependencies: ["CCSV", "CExpat", "CExtendedAttributes", "CYAML", "Processes"]),
    .target(name: "Downloads", dependencies: ["CCurl"]),
    .target(name: "Processes", dependencies: ["Files"]),
    .target(name: "Parallelism"),
    .target(name: "Randomness"),
    .target(name: "Registry"),
    .target(name: "SQLite", dependencies: ["CSQLite"]),
    .target(name: "ZeroMQ", dependencies: ["CZeroMQ"]),
    .target(name: "TensorBoard", dependencies: ["Files", protobuf]),
  ])

let system = group(
  "System",
  [
    .systemLibrary(name: "CProcessor"),
    .systemLibrary(name: "CExtendedAttributes"),
    .systemLibrary(name: "COneDNN", providers: [.apt(["libdnnl-dev"])]),
    .systemLibrary(name: "CZeroMQ", providers: [.apt(["libzmq3-dev"])]),
    .systemLibrary(name: "CSQLite", providers: [.apt(["libsqlite3-dev"])]),
    .systemLibrary(name: "CSodium", providers: [.apt(["libsodium-dev"])]),
    .systemLibrary(name: "COpenSSL", providers: [.apt(["libssl-dev"])]),
    .systemLibrary(name: "CYAML", providers: [.apt(["libyaml-dev"])]),
    .systemLibrary(name: "CCSV", providers: [.apt(["libcsv-dev"])]),
    .systemLibrary(name: "CZlib", providers: [.apt(["zlib1g-dev"])]),
    .systemLibrary(name: "CCurl", providers: [.apt(["libcurl4-openssl-dev"])]),
    .systemLibrary(name: "CExpat", providers: [.apt(["libexpat1-dev"])]),
    .systemLibrary(name: "CMicroHTTPD", providers: [.apt(["libmicrohttpd-dev"])]),
    .target(name: "CTorchCalls"),
    // Debian: libnifti2-dev.
    .target(
      name: "CNIfTI", cSettings: [.unsafeFlags(["-isystem", "/usr/include/nifti"])],
      linkerSettings: [.linkedLibrary("nifti2")]),
    // Debian: libpng-dev, libjpeg-dev, libtiff-dev, libwebp-dev, libexif-dev. Not a system library target, since those
    // cannot contain C code.
    .target(
      name: "CImageFormats",
      linkerSettings: ["png", "jpeg", "tiff", "webp", "webpdemux", "exif"].map { .linkedLibrary($0) }),
  ])

let interface = group(
  "Interface",
  [
    .target(
      name: "Application",
      dependencies: [
        "Attribution", "CProcessor", "Cluster", "Conclusions", "Coordination", "Dashboard", "DashboardPage",
        "DatasetSources", "Datasets", "Documents", "Downloads", "Evaluation", "Files", "Images", "Kernels", "Launchers",
        "Masking", "Mitigations", "ModelExchange", "Models", "Networks", "PixelProcessing", "Processes", "PyTorch",
        "Randomness", "Report", "Statistics", "Studies", "StudyRuns", "TensorBoard", "Terminal", "Training",
        "TrialResults", "ZeroMQ", logging,
      ]),
    .target(
      name: "Commands",
      dependencies: [
        "Application", "Attribution", "CProcessor", "Cluster", "Conclusions", "Coordination", "Dashboard",
        "DatasetSources", "Datasets", "Documents", "Evaluation", "Files", "Images", "Kernels", "Launchers",
        "Mitigations",
        "ModelExchange", "Models", "Networks", "Processes", "Report", "Studies", "StudyRuns", "Terminal",
        "TrialResults", "ZeroMQ", logging, .product(name: "ArgumentParser", package: "swift-argument-parser"),
      ]),
    .target(
      name: "HeatsweepKit",
      dependencies: [
        "Attribution", "Autodiff", "Commands", "Conclusions", "Documents", "Evaluation", "Files", "Images", "Kernels",
        "Mitigations",
        "Networks", "Randomness", "Registry", "Report", "Statistics", "Studies", "StudyRuns", "TrialResults",
      ]),
  ])

let programs: [Target] = [
  .executableTarget(name: "heatsweep", dependencies: ["HeatsweepKit"]),
  // Debian: libgdcm-dev. A program of its own, since GDCM takes long to load, and crashes if some files are damaged.
  .executableTarget(
    name: "heatsweep-dicom", dependencies: ["CImageFormats"],
    cxxSettings: [.unsafeFlags(["-O3", "-isystem", "/usr/include/gdcm-3.0"])],
    linkerSettings: ["gdcmMSFF", "gdcmDSED", "gdcmDICT", "gdcmCommon"].map { .linkedLibrary($0) }),
  // For developers: `scripts/bench` builds it, and releases do not contain it.
  .executableTarget(
    name: "heatsweep-bench",
    dependencies: [
      "Attribution", "Autodiff", "Cluster", "Coordination", "Datasets", "Files", "Kernels", "Mitigations",
      "ModelExchange", "Networks", "Processes", "PyTorch", "Randomness", "Search", "Studies", "StudyRuns", "Training",
      "TrialResults", logging, .product(name: "ArgumentParser", package: "swift-argument-parser"),
    ],
    path: "scripts/heatsweep-bench"),
]

let tests: [Target] = [
  .executableTarget(
    name: "sweep-fixture",
    dependencies: ["Cluster", "Coordination", "Files", "Processes", "Terminal", "ZeroMQ", logging],
    path: "Tests/Fixtures/SweepFixture"),
  .executableTarget(
    name: "pausing-worker",
    dependencies: ["Cluster", "Files", "Kernels", "Studies", "StudyRuns", "Training", logging],
    path: "Tests/Fixtures/PausingWorker"),
  .executableTarget(name: "library-fixture", dependencies: ["HeatsweepKit"], path: "Tests/Fixtures/LibraryFixture"),
  // The example is a package of its own, but building it as one would compile all modules a second time.
  .executableTarget(name: "heatsweep-example", dependencies: ["HeatsweepKit"], path: "cluster/example/Sources"),
  .target(
    name: "TestKit",
    dependencies: [
      "Autodiff", "Coordination", "Documents", "Files", "Kernels", "ModelExchange", "Networks", "Processes", "PyTorch",
      "Randomness",
    ],
    path: "Tests/TestKit"),
  .target(
    name: "StudyTestKit",
    dependencies: [
      "Attribution", "Autodiff", "DatasetSources", "Datasets", "Demos", "Documents", "Evaluation", "Images", "Kernels",
      "Mitigations", "Networks", "Randomness", "Search", "Statistics", "Studies", "TrialResults",
    ],
    path: "Tests/StudyTestKit"),
  .target(
    name: "TrialTestKit",
    dependencies: [
      "Attribution", "Autodiff", "Demos", "Evaluation", "Images", "Kernels", "Mitigations", "Networks", "Randomness",
      "Statistics", "Studies",
      "StudyTestKit", "TestKit", "Training", "TrialResults",
    ],
    path: "Tests/TrialTestKit"),

  .testTarget(name: "FilesTests", dependencies: ["Files"]),
  .testTarget(
    name: "MicrokernelsTests", dependencies: ["Kernels", "Microkernels", "Microkernels8"] + wideMicrokernels),
  .testTarget(name: "KernelsTests", dependencies: ["Kernels", "Randomness", "TestKit"]),
  .testTarget(
    name: "AutodiffTests", dependencies: ["Autodiff", "Kernels", "Randomness", "TestKit"],
    resources: [.copy("Golden")]),
  .testTarget(name: "PyTorchTests", dependencies: ["Files", "Kernels", "PyTorch", "TestKit"]),
  .testTarget(
    name: "NetworksTests", dependencies: ["Autodiff", "Files", "Kernels", "Networks", "Randomness", "TestKit"],
    resources: [.copy("Golden")]),
  .testTarget(
    name: "AttributionTests",
    dependencies: ["Attribution", "Autodiff", "Kernels", "Networks", "PyTorch", "Randomness", "TestKit"],
    resources: [.copy("Golden")]),
  .testTarget(
    name: "ModelExchangeTests",
    dependencies: [
      "Attribution", "Autodiff", "Files", "Kernels", "ModelExchange", "Networks", "Randomness", "TestKit", protobuf,
    ],
    resources: [.copy("Golden"), .copy("Python")]),
  .testTarget(
    name: "TensorBoardTests", dependencies: ["Files", "TensorBoard", "TestKit"], resources: [.copy("Python")]),
  .testTarget(
    name: "ImagesTests", dependencies: ["CZlib", "Images", "Randomness", "TestKit"], resources: [.copy("Golden")]),
  .testTarget(name: "CardiacMRITests", dependencies: ["Demos", "Files", "Images", "Randomness"]),
  .testTarget(name: "ParallelismTests", dependencies: ["Parallelism"]),
  .testTarget(name: "RandomnessTests", dependencies: ["Randomness"]),
  .testTarget(name: "RegistryTests", dependencies: ["Registry"]),
  .testTarget(
    name: "StatisticsTests", dependencies: ["Attribution", "Evaluation", "Randomness", "Statistics", "TestKit"],
    resources: [.copy("Golden")]),
  .testTarget(name: "SearchTests", dependencies: ["Search", "TestKit"], resources: [.copy("Golden")]),
  .testTarget(name: "DownloadsTests", dependencies: ["Dashboard", "Downloads"]),
  .testTarget(name: "DocumentsTests", dependencies: ["Documents", "Processes", "Randomness", "TestKit"]),
  .testTarget(
    name: "DatasetsTests",
    dependencies: [
      "DatasetSources", "Datasets", "Demos", "Documents", "Files", "Images", "PixelProcessing", "Randomness",
      "StudyTestKit", "TestKit",
    ],
    resources: [.copy("Golden")]),
  .testTarget(
    name: "StudiesTests",
    dependencies: [
      "Attribution", "Autodiff", "DatasetSources", "Datasets", "Demos", "Documents", "Evaluation", "Files", "Images",
      "Kernels",
      "Mitigations", "ModelExchange", "Networks", "Randomness", "Search", "Statistics", "Studies", "StudyTestKit",
      "TestKit", "TrialResults", "TrialTestKit", protobuf,
    ]),
  .testTarget(
    name: "TrainingTests",
    dependencies: [
      "Attribution", "Autodiff", "DatasetSources", "Datasets", "Demos", "Documents", "Evaluation", "Files", "Images",
      "Kernels",
      "Mitigations", "ModelExchange", "Models", "Networks", "Parallelism", "Processes", "PyTorch", "Randomness",
      "Statistics", "Studies",
      "StudyTestKit", "TestKit", "Training", "TrialResults", "TrialTestKit",
    ],
    resources: [.copy("Golden")]),
  .testTarget(
    name: "MaskingTests",
    dependencies: [
      "DatasetSources", "Datasets", "Documents", "Images", "Masking", "Mitigations", "Randomness", "Studies",
      "StudyTestKit", "Training",
    ]),
  .testTarget(name: "CoordinationTests", dependencies: ["Coordination", "Randomness", "TestKit"]),
  .testTarget(name: "SQLiteTests", dependencies: ["SQLite"]),
  .testTarget(name: "ZeroMQTests", dependencies: ["TestKit", "ZeroMQ"]),
  .testTarget(
    name: "ClusterTests",
    dependencies: [
      "CExtendedAttributes", "Cluster", "Coordination", "Documents", "Files", "Launchers", "Processes", "Randomness",
      "SQLite", "Terminal", "TestKit", "ZeroMQ", logging, "sweep-fixture",
    ]),
  .testTarget(
    name: "ReportTests",
    dependencies: [
      "Attribution", "Autodiff", "Conclusions", "DatasetSources", "Datasets", "Demos", "Documents", "Evaluation",
      "Files", "Images",
      "Mitigations", "Models", "Networks", "Randomness", "Report", "Search", "Statistics", "Studies", "StudyTestKit",
      "TestKit", "TrialResults",
    ],
    exclude: ["Golden"]),
  .testTarget(
    name: "BenchTests",
    dependencies: ["Kernels", "PyTorch", "Studies", "StudyTestKit", "TestKit", "TrialResults", "heatsweep-bench"],
    resources: [.copy("Golden")]),
  .testTarget(
    name: "DashboardTests",
    dependencies: ["Dashboard", "DashboardPage", "Files", "Documents", "Cluster", "Processes", "TestKit"]),
  .testTarget(
    name: "heatsweepTests",
    dependencies: [
      "Application", "Attribution", "Autodiff", "Cluster", "Commands", "Conclusions", "Coordination", "Dashboard",
      "DatasetSources", "Datasets", "Documents", "Evaluation", "Files", "Images", "Kernels", "Launchers", "Mitigations",
      "ModelExchange", "Models", "Networks", "PixelProcessing", "Processes", "PyTorch", "Randomness", "Report",
      "SQLite", "Search", "Statistics", "Studies", "StudyRuns", "StudyTestKit", "TensorBoard", "TestKit", "Training",
      "TrialResults", "ZeroMQ", logging, protobuf,
      // The programs that the tests run.
      "heatsweep", "heatsweep-bench", "heatsweep-dicom", "heatsweep-example", "library-fixture", "pausing-worker",
    ],
    resources: [.copy("Golden")]),
]

let package = Package(
  name: "heatsweep",
  products: [
    .executable(name: "heatsweep", targets: ["heatsweep"]),
    .executable(name: "heatsweep-dicom", targets: ["heatsweep-dicom"]),
    .library(name: "HeatsweepKit", targets: ["HeatsweepKit"]),
  ],
  dependencies: [
    .package(url: "https://github.com/apple/swift-argument-parser", exact: "1.8.2"),
    .package(url: "https://github.com/apple/swift-log", exact: "1.16.2"),
    .package(url: "https://github.com/apple/swift-protobuf", exact: "1.39.0", traits: []),
  ],
  targets: images + study + engine + training + sweep + results + support + system + interface + programs + tests,
  swiftLanguageModes: [.v6],
  cxxLanguageStandard: .cxx17
)

// `scripts/run` and `scripts/test` build with -Onone, which saves minutes. These modules are optimized in every build,
// since they loop over pixels, cells, tensors, observations or trials. Such loops do not belong in other modules.
let optimized = [
  "Attribution", "Autodiff", "Columns", "Coordination", "Demos", "Documents", "Evaluation", "Images", "Masking",
  "Microkernels", "Mitigations", "Models", "Networks", "Parallelism", "PixelProcessing", "PyTorch", "Randomness",
  "SQLite", "Search", "Statistics",
  // Tests that generate images, simulate clusters or compute their expected results.
  "CardiacMRITests", "KernelsTests", "RandomnessTests", "StatisticsTests", "StudyTestKit", "TestKit",
]
for target in package.targets where optimized.contains(target.name) {
  // A flag of the frontend takes precedence over `-Xswiftc -Onone`.
  let flags = ["Images", "PixelProcessing"].contains(target.name) ? vectorInstructions : []
  target.swiftSettings = [.unsafeFlags(["-Xfrontend", "-O"] + flags)]
}
