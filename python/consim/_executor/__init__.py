"""Gives an executor's workers what a sweep would have used in the calling process.

pools.py        what can be known about an executor: its processes, its size and its initializer
markers.py      the file whose removal stops the tasks, also after the caller was killed
parcel.py       packs the arguments once, and opens them for each run
modules.py      sends the user's functions and classes by value, with the variables of their modules
pickling.py     a pickler that keeps hooks and views, and sends large arrays through a file
records.py      what a run records in the worker's writers and variables
settings.py     the settings of the process and of the thread that results depend on
"""
