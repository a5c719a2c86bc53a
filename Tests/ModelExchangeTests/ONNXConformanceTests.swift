import Autodiff
import Foundation
import Kernels
import ModelExchange
import Networks
import TestKit
import Testing

private let python = Python.withModules("numpy", "onnx", "safetensors")

/// Runs the ONNX project's tests of all supported operators, except those listed in `excluded`.
@Suite(.integration(if: python != nil, "requires Python with numpy, onnx and safetensors")) struct ONNXConformanceTests
{
  struct Case: Decodable {
    let name: String
    let `operator`: String

    /// The reason if the test cannot be run.
    let skipped: String?
  }

  /// The excluded tests and the reasons. A name ending in `*` stands for all tests with this prefix.
  static let excluded: [(reason: String, names: [String])] = [
    (
      "images have two dimensions",
      ["test_averagepool_3d*", "test_maxpool_3d*"]
    ),
    (
      "the networks are evaluated, not trained",
      [
        "test_batchnorm_epsilon_training_mode", "test_batchnorm_example_training_mode", "test_training_dropout",
        "test_training_dropout_default", "test_training_dropout_default_mask", "test_training_dropout_mask",
      ]
    ),
    (
      "several images with a layout that exporters only use for one",
      ["test_group_normalization_*", "test_instancenorm_epsilon"]
    ),
    (
      "PyTorch's exporters do not produce it, and the import fails with an error",
      [
        "test_gathernd_selected_kv_int32_indices", "test_gemm_high_rank_transpose", "test_gemm_linear_*",
        "test_negative_pad_reflect",
        "test_negative_pad_wrap", "test_pow", "test_pow_bcast_array", "test_pow_example", "test_pow_types_float32_*",
        "test_slice_neg_steps", "test_resize_downsample_scales_cubic*",
        "test_resize_downsample_scales_linear", "test_resize_downsample_scales_linear_antialias",
        "test_resize_downsample_scales_linear_half_pixel_symmetric", "test_resize_downsample_scales_nearest",
        "test_resize_downsample_sizes_cubic_antialias",
        "test_resize_downsample_sizes_linear_antialias", "test_resize_downsample_sizes_nearest*",
        "test_resize_tf_crop_and_resize*", "test_resize_upsample_scales_cubic_*",
        "test_resize_upsample_scales_linear_half_pixel_symmetric", "test_resize_upsample_scales_nearest_*",
        "test_resize_upsample_sizes_nearest*",
      ]
    ),
    (
      "the ONNX standard and PyTorch differ if there is a single row or column",
      ["test_resize_downsample_sizes_linear_pytorch_half_pixel"]
    ),
  ]

  private func reason(_ name: String) -> String? {
    Self.excluded.first { _, names in
      names.contains { $0 == name || ($0.hasSuffix("*") && name.hasPrefix($0.dropLast())) }
    }?.reason
  }

  // The ONNX project tolerates errors of 0.001 itself, since some expected values are rounded.

  @Test func `operators pass the ONNX tests`() throws {
    let directory = FileManager.default.temporaryDirectory.appending(path: "nodes-\(UUID().uuidString)")
    try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
    defer { try? FileManager.default.removeItem(at: directory) }
    let script = try #require(Bundle.module.url(forResource: "Python/node_tests", withExtension: "py"))
    let outcome = try #require(python).run([script.path, directory.path] + ImportedNetwork.supportedOperators)
    try #require(outcome.status == 0, "\(outcome.errors)")
    let cases: [Case] = try outcome.decoded()
    var passed: Set<String> = []
    for example in cases where example.skipped == nil {
      var problem: String?
      do {
        let found = try error(of: example, in: directory)
        if found >= 1e-3 { problem = "off by \(found)" }
      } catch {
        problem = "\(error)"
      }
      if problem == nil { passed.insert(example.operator) }
      #expect(
        (problem == nil) == (reason(example.name) == nil), "\(example.name): \(problem ?? "excluded, but passes")")
    }
    // Their tests have other types, or several images. `ArchitectureTests` contains networks with these operators.
    #expect(Set(cases.map(\.operator)).subtracting(passed) == ["Cast", "Einsum", "GroupNormalization", "Shape"])
    #expect(passed.count > 55 && cases.count > 300)
  }

  private func error(of example: Case, in directory: URL) throws -> Double {
    let data = try Safetensors(contentsOf: directory.appending(path: "\(example.name).safetensors"))
    let input = try #require(data["x"])
    let expected = try #require(data["y"])
    let file = try Data(contentsOf: directory.appending(path: "\(example.name).onnx"))
    let read = try ImportedNetwork(onnx: file, name: example.name)
    let parameters = read.network.initialParameters(seed: 1, pretrained: PretrainedWeights(read.weights))
    let result = read.network.lastOutput(input, parameters)
    guard result.shape == expected.shape else { return .infinity }
    return relativeError(result.array, expected.array.map(Double.init))
  }
}
