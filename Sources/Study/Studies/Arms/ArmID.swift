/// Identifies an arm within a study.
package struct ArmID: Hashable {
  package let experiment: String
  package var arm: String

  package init(experiment: String, arm: String) {
    self.experiment = experiment
    self.arm = arm
  }
}

extension Trial {
  package var armID: ArmID { ArmID(experiment: experiment.name, arm: armName) }
}
