// swift-tools-version: 6.2
import PackageDescription

let package = Package(
  name: "my-heatsweep",
  dependencies: [.package(name: "heatsweep", path: "../..")],
  targets: [
    .executableTarget(
      name: "my-heatsweep", dependencies: [.product(name: "HeatsweepKit", package: "heatsweep")], path: "Sources")
  ]
)
