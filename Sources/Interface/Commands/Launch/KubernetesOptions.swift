import ArgumentParser

/// The options of `heatsweep run` that run a study on a Kubernetes cluster.
struct KubernetesOptions: ParsableArguments {
  @Option(name: .customLong("kubernetes"), help: .value("n", "Run the coordinator and n workers as pods."))
  var workerCount: Int?

  @Option(help: .value("image", "Container image that has this build of heatsweep.")) var image: String?

  @Option(
    name: .customLong("patch"),
    help: .value(
      "file", "Patch of the manifests, for example for CPUs, memory, GPUs, tolerations or storage; repeatable."),
    completion: .file(extensions: ["yaml", "yml"]))
  var patches: [String] = []

  @Option(help: .value("name", "Context of kubectl (default: the current one).")) var context: String?

  @Option(help: .value("name", "Namespace (default: that of the context).")) var namespace: String?

  @Flag(name: .customLong("dry-run"), help: "Check the study and print the manifests, without contacting the cluster.")
  var isDryRun = false
}
