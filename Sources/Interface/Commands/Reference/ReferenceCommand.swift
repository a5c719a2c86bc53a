import ArgumentParser
import Terminal

struct ReferenceCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "reference", abstract: "Print a page of the manual's reference, in Markdown.",
    discussion: "Example: heatsweep reference fields | less")

  @Argument(help: "The reference page to print.") var page: ReferencePage

  func run() {
    writeOutput(page.markdown)
  }
}

extension ReferencePage: ExpressibleByArgument {}
