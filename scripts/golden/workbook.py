#!/usr/bin/env python3
"""Writes Tests/DatasetsTests/Golden/workbook.xlsx with openpyxl, for `SavedTableTests`."""

import datetime as dt
from pathlib import Path

import openpyxl

book = openpyxl.Workbook()
visits = book.worksheets[0]
visits.title = "Visits"
visits.append(["Ward 3"])
visits.append([])
visits.append(["image", "patient", "id", "date", "size", "ill"])
visits.append(["1.png", "Müller", 7, dt.date(2024, 3, 4), 1200, True])
visits.append(["2.png", None, 12, dt.datetime.fromisoformat("1999-12-31 14:30"), 0.1 + 0.2, False])
visits.append(["3.png", None, 123456, dt.time(8, 15), -1.5e-7, "#N/A"])
visits.merge_cells("A1:F1")
visits.merge_cells("B4:B5")
for row in range(4, 7):
    visits.cell(row, 3).number_format = "00000"
    visits.cell(row, 5).number_format = '#,##0 "mm";[Red]-0.0'
sums = book.create_sheet("Sums")
sums.append(["image", "label"])
sums.append(["1.png", "=1+1"])
book.save(Path(__file__).parents[2] / "Tests/DatasetsTests/Golden/workbook.xlsx")
