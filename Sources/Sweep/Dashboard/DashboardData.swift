import Cluster
import Foundation

/// The parts of a study that do not change while it runs.
package struct DashboardStudy: Codable, Sendable {
  package struct Arm: Codable, Sendable {
    package var name: String

    /// The color in light mode, `#RRGGBB`.
    package var lightColor: String

    /// The color in dark mode, `#RRGGBB`.
    package var darkColor: String

    package init(name: String, lightColor: String, darkColor: String) {
      self.name = name
      self.lightColor = lightColor
      self.darkColor = darkColor
    }
  }

  package struct Metric: Codable, Sendable {
    /// The name in `results.csv` and in `DashboardTrial.metrics`.
    package var name: String

    package var title: String

    package init(name: String, title: String) {
      self.name = name
      self.title = title
    }
  }

  /// A swept setting: a column of the trials, and the horizontal axis of a plot.
  package struct Setting: Codable, Sendable {
    package enum Spacing: String, Codable, Sendable {
      case linear, logarithmic, categories
    }

    /// The key in `DashboardTrial.settings`.
    package var name: String

    /// The name to show; see `Experiment.title(ofSetting:)`.
    package var title: String

    package var spacing: Spacing

    /// The listed values in their order; empty for a range.
    package var categories: [String]

    /// A short text for each of `categories`.
    package var labels: [String]

    package init(name: String, title: String, spacing: Spacing, categories: [String] = [], labels: [String] = []) {
      self.title = title
      self.name = name
      self.spacing = spacing
      self.categories = categories
      self.labels = labels
    }
  }

  package struct Experiment: Codable, Sendable {
    package var name: String
    package var arms: [Arm]
    package var metrics: [Metric]
    package var settings: [Setting]

    /// Whether the experiment looks for good settings.
    package var isSearch: Bool

    /// The label that the models detect; `nil` unless it is one of several.
    package var label: String?

    package init(
      name: String, arms: [Arm], metrics: [Metric], settings: [Setting] = [], isSearch: Bool = false,
      label: String? = nil
    ) {
      self.name = name
      self.arms = arms
      self.metrics = metrics
      self.settings = settings
      self.isSearch = isSearch
      self.label = label
    }
  }

  package var name: String
  package var question: String?

  /// A description of the subset that is run; `nil` for a full study.
  package var subset: String?

  package var experiments: [Experiment]

  /// The output directory as a word for a shell, for the commands that the page suggests.
  package var directory: String

  package init(
    name: String, question: String? = nil, subset: String? = nil, experiments: [Experiment],
    shellQuotedDirectory: String = "DIRECTORY"
  ) {
    self.name = name
    self.question = question
    self.subset = subset
    self.experiments = experiments
    directory = shellQuotedDirectory
  }
}

/// A row in the page's table of trials.
package struct DashboardTrial: Codable, Sendable, Equatable {
  package enum State: String, Codable, Sendable {
    case pending, running

    /// The trial has failed, and will be run again.
    case retrying

    case done

    /// The trial is finished, but its model is not accurate enough to be compared.
    case excluded

    case diverged

    /// The trial was stopped early, since others did better.
    case pruned

    /// The trial has failed too often to be run again.
    case failed

    case cancelled
  }

  /// The number of the trial, from 0.
  package var number: Int

  package var id: String
  package var experiment: String
  package var arm: String
  package var state: State
  package var attempts = 0

  /// The position in the arm, from 0.
  package var replicate = 0

  /// The values of the swept settings that are known, by name. Numbers have all their digits.
  package var settings: [String: String] = [:]

  /// The fold on which the model is tested; `nil` without a cross-validation.
  package var fold: Int?

  /// The worker that returned the result.
  package var worker: String?

  /// The duration of training and evaluation, in seconds.
  package var seconds: Double?

  /// The reason why the trial failed or was excluded, in one line.
  package var reason: String?

  package var metrics: [String: Double] = [:]

  /// The values of each epoch. Accuracies are fractions in 0...1.
  package var trainingLoss: [Double] = []

  package var validationLoss: [Double] = []

  package var validationAccuracy: [Double] = []

  package init(
    number: Int, id: String, experiment: String, arm: String, state: State = .pending, worker: String? = nil,
    reason: String? = nil
  ) {
    self.number = number
    self.id = id
    self.experiment = experiment
    self.arm = arm
    self.state = state
    self.worker = worker
    self.reason = reason
  }
}

/// The ranking of an experiment's configurations.
package struct DashboardLeaderboard: Codable, Sendable, Equatable {
  package struct Configuration: Codable, Sendable, Equatable {
    package var name: String

    /// The IDs of its models.
    package var trials: [String]

    /// See `DashboardTrial.settings`.
    package var settings: [String: String]

    package var value: Double
    package var loss: Double?

    package init(name: String, trials: [String], settings: [String: String], value: Double, loss: Double?) {
      self.name = name
      self.trials = trials
      self.settings = settings
      self.value = value
      self.loss = loss
    }
  }

  package var experiment: String

  /// The title of the validation metric by which configurations are ranked.
  package var metric: String

  /// That metric, 0...1, by the ID of each trial that has a model or was pruned.
  package var values: [String: Double]

  /// The means of the configurations by the ID of their first model, if plots show these instead of `values`.
  package var means: [String: Double]?

  /// The best configurations, beginning with the winner.
  package var configurations: [Configuration]

  /// The line above the ranking; `nil` unless a search has a model.
  package var title: String?

  package init(
    experiment: String, metric: String, values: [String: Double], configurations: [Configuration],
    means: [String: Double]? = nil, title: String? = nil
  ) {
    self.experiment = experiment
    self.metric = metric
    self.values = values
    self.configurations = configurations
    self.means = means
    self.title = title
  }
}

/// A model's heatmap for one image.
package struct DashboardHeatmap: Codable, Sendable {
  package var trial: String
  package var experiment: String
  package var arm: String
  package var className: String

  /// The fraction of the heatmap inside the mask, 0...1; `nil` if the heatmap or the mask is empty.
  package var fractionInside: Double?

  package var width: Int
  package var height: Int
  package var png: Data

  package init(
    trial: String, experiment: String, arm: String, className: String, fractionInside: Double?, width: Int, height: Int,
    png: Data
  ) {
    self.trial = trial
    self.experiment = experiment
    self.arm = arm
    self.className = className
    self.fractionInside = fractionInside
    self.width = width
    self.height = height
    self.png = png
  }
}

/// The result of a study, which the page can show after the server has exited.
package struct DashboardConclusion: Codable, Sendable {
  /// The headline.
  package var finding: String

  /// The sentences that follow it.
  package var sentences: [String]

  package var table: DashboardTable
  package var warnings: [String]

  /// A sentence with a command between backticks.
  package var nextStep: String

  /// The report as an HTML document.
  package var report: String

  package init(
    finding: String, sentences: [String] = [], table: DashboardTable = DashboardTable(caption: "", rows: []),
    warnings: [String] = [], nextStep: String = "", report: String
  ) {
    self.finding = finding
    self.sentences = sentences
    self.table = table
    self.warnings = warnings
    self.nextStep = nextStep
    self.report = report
  }
}

/// The table of results at the top of a study's latest report.
package struct DashboardTable: Codable, Sendable {
  package var caption: String

  /// The titles of the columns, and then a row per arm or label.
  package var rows: [[String]]

  package init(caption: String, rows: [[String]]) {
    self.caption = caption
    self.rows = rows
  }
}

package enum DashboardUpdate: Sendable {
  case status(StudyStatus, StudyState)
  case trials([DashboardTrial])
  case leaderboards([DashboardLeaderboard])
  case labels(DashboardTable?)

  /// Heatmaps of the model that was finished last.
  case heatmaps([DashboardHeatmap])

  /// The result of the study; `nil` if it no longer has one.
  case conclusion(DashboardConclusion?)
}

/// Everything that the page shows, sent to clients as a whole.
package struct DashboardState: JSONRepresentable, Sendable {
  /// The maximum number of trials that are listed; browsers are slow with longer tables.
  package static let maxTrials = 2000

  /// The maximum number of models whose heatmaps are shown.
  package static let maxModels = 6

  package let study: DashboardStudy
  package private(set) var status: StudyStatus?
  package private(set) var runState = StudyState.running

  /// The trials, by number.
  package private(set) var trials: [DashboardTrial] = []

  package private(set) var leaderboards: [DashboardLeaderboard] = []

  /// The heatmaps of some models, the newest first.
  package private(set) var heatmaps: [DashboardHeatmap] = []

  package private(set) var labels: DashboardTable?
  package private(set) var conclusion: DashboardConclusion?

  package init(study: DashboardStudy) {
    self.study = study
  }

  package mutating func apply(_ update: DashboardUpdate) {
    switch update {
    case .status(let status, let runState):
      self.status = status
      self.runState = runState
    case .trials(let changed):
      for trial in changed where 0..<Self.maxTrials ~= trial.number {
        let index = trials.lastIndex { $0.number <= trial.number }
        if let index, trials[index].number == trial.number {
          trials[index] = trial
        } else {
          trials.insert(trial, at: index.map { $0 + 1 } ?? 0)
        }
      }
    case .leaderboards(let leaderboards): self.leaderboards = leaderboards
    case .labels(let labels): self.labels = labels
    case .heatmaps(let new):
      let old = heatmaps.filter { old in !new.contains { $0.trial == old.trial } }
      var models: Set<String> = []
      heatmaps = (new + old).filter { heatmap in
        models.insert(heatmap.trial)
        return models.count <= Self.maxModels
      }
    case .conclusion(let conclusion): self.conclusion = conclusion
    }
  }
}
