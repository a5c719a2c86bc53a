name: Bug report
description: Something fails, or a report says something that is not true.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: Do not attach images of patients, or files that name them. Logs and `images.csv` contain the names of files.
  - type: textarea
    id: problem
    attributes:
      label: What happened, and what did you expect?
      description: Include the command, and all that it printed. `heatsweep logs DIRECTORY` prints the messages of a study.
    validations:
      required: true
  - type: textarea
    id: doctor
    attributes:
      label: Output of `heatsweep doctor`
      description: If a worker has failed, run it on that host as well.
      render: text
    validations:
      required: true
  - type: textarea
    id: study
    attributes:
      label: Study file
      description: And the host file, if there is one.
      render: yaml
