import Conclusions
import Documents

extension Analysis {
  /// Returns the tables of all experiments and labels. Tables with the same caption are merged into one, so that the
  /// number of tables does not grow with the study.
  func stacked(_ tables: (ExperimentAnalysis) -> [Table]) -> [Block] {
    let experiments = experiments
    let all = experiments.flatMap { experiment in
      tables(experiment).filter { !$0.isEmpty }.map { (experiment, table: $0) }
    }
    guard experiments.count > 1 else { return all.map { .table($0.table) } }
    let areLabels = tasks.count == 1
    return all.map(\.table.caption).uniqued(by: \.plain).map { caption in
      let parts = all.filter { $0.table.caption.plain == caption.plain }
      let columns = parts.flatMap(\.table.columns).uniqued(by: \.identity)
      let rows = parts.flatMap { experiment, table in
        let name = areLabels ? experiment.source.label ?? experiment.name : experiment.name
        let indices = columns.map { column in table.columns.firstIndex { $0.identity == column.identity } }
        return table.rows.enumerated().map { number, row in
          [RichText(number == 0 ? name : "")] + indices.map { $0.map { row[$0] } ?? "" }
        }
      }
      return .table(Table(caption: caption, columns: [.text(areLabels ? "label" : "experiment")] + columns, rows: rows))
    }
  }
}

extension Table.Column {
  /// The key by which columns are matched when tables are merged. It includes `isNumeric`, since an arm's numeric
  /// column may have the same title as a text column.
  fileprivate var identity: String { "\(isNumeric) \(title)" }
}
