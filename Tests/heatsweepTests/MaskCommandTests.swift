import Files
import Foundation
import Images
import Studies
import TestKit
import Testing

/// Downloads the weights of the pretrained network, unless they are there.
let hasPatchWeights: Bool = {
  let download = UserDirectory.data.appending(path: "weights/facebook/dinov2-small/\(HubWeights.weightsFileName)")
  if download.fileStatus != nil { return true }
  guard let sandbox = try? StudySandbox() else { return false }
  // The download must outlast the sandbox's cache.
  let own = ["XDG_DATA_HOME", "HF_ENDPOINT"].map { ($0, ProcessInfo.processInfo.environment[$0] ?? "") }
  let run = try? sandbox.start(
    ["fetch", "facebook/dinov2-small"], environment: Dictionary(uniqueKeysWithValues: own + [("HEATSWEEP_CACHE", "")]))
  // A sandbox ends its processes when it is released.
  return withExtendedLifetime(sandbox) { (try? run?.waitForExit()) == 0 }
}()

extension EndToEndTests {
  /// `heatsweep masks`, which needs the weights of a pretrained network.
  @Suite(
    .integration(if: Chromium.path != nil, "no Chromium (Debian: chromium) is installed"),
    .enabled(if: hasPatchWeights, "downloading facebook/dinov2-small failed"))
  struct MaskCommandTests {
    private let sandbox: StudySandbox

    init() throws {
      sandbox = try StudySandbox()
      try sandbox.linkWeights()
    }

    /// Writes noisy images of 32 x 32 pixels. A white box in the upper right corner is all that distinguishes the
    /// classes.
    private func writePhotos(count: Int) throws {
      for number in 0..<count {
        let hasBox = number.isMultiple(of: 2)
        let folder = sandbox.root.appending(path: "my photos/\(hasBox ? "ill" : "healthy")")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        let pixels = (0..<32 * 32).map { pixel in
          hasBox && pixel / 32 < 8 && pixel % 32 >= 24 ? 255 : UInt8(90 + (pixel * 7919 + number * 104_729) % 61)
        }
        try PNGWriter.encode(pixels, width: 32, height: 32, as: .gray).write(
          to: folder.appending(path: "\(number).png"))
      }
      try sandbox.write(
        """
        name: photos
        epochs: 12
        batch_size: 4
        experiments:
          - {name: photos, data: {folder: my photos, patients: none, size: [32, 32]}, arms: [{name: baseline}]}

        """, to: "photos.yaml")
    }

    @Test func `masks are made, and corrected by clicks`() throws {
      try writePhotos(count: 36)
      let run = try sandbox.start(["masks", "photos.yaml", "--size", "112", "--web", "0", "--skip-damaged"])
      let page = try open(run, "correct the masks: ")
      try page.waitUntil("document.querySelectorAll('main .outline').length === 24")
      let outline = "document.querySelector('main .outline').getAttribute('d')"
      let before = try page.evaluate(outline, as: String.self)
      let click = """
        (() => {
          const shape = document.querySelector("main svg"), area = shape.getBoundingClientRect();
          shape.dispatchEvent(new MouseEvent("click", { clientX: area.left + area.width / 4, clientY: area.top + \
        area.height / 4 }));
          return true;
        })()
        """
      // The patches of noise are so alike that one click need not move a pixel.
      for count in ["1 click.", "2 clicks.", "3 clicks.", "4 clicks.", "5 clicks."] {
        #expect(try page.evaluate(click))
        try page.waitUntil("document.getElementById('next').textContent === '\(count)'")
      }
      #expect(try page.evaluate(outline, as: String.self) != before)
      let tintedColumns = """
        (draw(masks[0], "M2 3h4M2 8h4M2 3v5M6 3v5"),
        [1, 3, 5, 7].filter((column) => masks[0].inside.isPointInFill(new DOMPoint(column, 5))).join())
        """
      #expect(try page.evaluate(tintedColumns, as: String.self) == "3,5")
      #expect(try page.evaluate("(document.getElementById('finish').click(), true)"))
      #expect(try run.waitForExit() == 0, "\(run.errors)")
      #expect(
        run.output.contains("set `masks: heatsweep-masks-photos/masks` in `data` of photos.yaml"), "\(run.output)")
      #expect(run.output.contains("heatsweep masks photos.yaml --skip-damaged --size 112 --web 8080"))
      let masks = sandbox.root.appending(path: "heatsweep-masks-photos/masks/ill")
      #expect(try FileManager.default.contentsOfDirectory(atPath: masks.path).count == 18)
    }

    @Test func `guessed masks are called so, and an edited study of a folder is told to use them`() throws {
      try writePhotos(count: 36)
      let hints = try sandbox.succeed("masks", "my photos", "--size", "112").output
      #expect(hints.contains("rarely the organ") && hints.contains("To train with them, run:"), "\(hints)")
      try sandbox.write("question: Why?\n" + sandbox.text("my-photos.yaml"), to: "my-photos.yaml")
      let edited = try sandbox.succeed("masks", "my photos", "--size", "112").output
      #expect(edited.contains("To train with them, set `masks: "), "\(edited)")
    }

    @Test func `mask that was corrected by hand is not replaced`() throws {
      try writePhotos(count: 12)
      let command = ["masks", "photos.yaml", "--size", "112"]
      try sandbox.succeed(command)
      let mask = sandbox.root.appending(path: "heatsweep-masks-photos/masks/ill/0.png")
      let painted = try PNGWriter.encode((0..<1024).map { $0 % 3 == 0 ? 255 : 0 }, width: 32, height: 32, as: .gray)
      try painted.write(to: mask)
      let run = try sandbox.start(command)
      #expect(try run.waitForExit() == 1 && run.errorLines.last?.contains("ill/0.png") == true, "\(run.errors)")
      #expect(try Data(contentsOf: mask) == painted)
      try FileManager.default.removeItem(at: mask)
      try sandbox.succeed(command)
    }

    @Test func `masks are written again however a table spells their paths`() throws {
      try writePhotos(count: 12)
      let rows = (0..<12).map { "./my photos/\($0.isMultiple(of: 2) ? "ill" : "healthy")/\($0).png,\($0 % 2)\n" }
      try sandbox.write("image,label\n" + rows.joined(), to: "t.csv")
      try sandbox.write(sandbox.text("photos.yaml").replacing("folder: my photos", with: "table: t.csv"), to: "t.yaml")
      for _ in 1...2 { try sandbox.succeed("masks", "t.yaml", "--size", "112") }
    }

    /// Opens the page that a command serves.
    private func open(_ run: ProgramRun, _ announcement: String) throws -> BrowserPage {
      try eventually("the page is served: \(run.errors)") { run.errors.contains(announcement) }
      let link = try PrintedLink(of: run)
      #expect(try RawHTTPClient.request(link.port, "/").status == 401)
      let page = try BrowserPage(width: 1280)
      try page.open(link.url)
      return page
    }
  }
}
