"""Settings for Django's own test suite. libpq's variables select the server, and the outcomes go to the file that OUTCOMES names."""
import json
import os
import unittest

from django.conf import settings
from django.db import connection
from django.test import TestCase, TransactionTestCase
from django.test.runner import DiscoverRunner

NAME = os.environ["PGDATABASE"]
DATABASES = {"default": {"ENGINE": "django.db.backends.postgresql", "NAME": NAME, "TEST": {"NAME": NAME}},
             "other": {"ENGINE": "django.db.backends.sqlite3"}}
SECRET_KEY = "only for tests"
PASSWORD_HASHERS = ["django.contrib.auth.hashers.MD5PasswordHasher"]
DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
TEST_RUNNER = "django_settings.Runner"


def cause_of(error):
    """The SQLSTATE and the message of the first database error that led to this one."""
    found = "", f"{type(error).__name__}: {error}"
    while error is not None:
        if getattr(error, "pgcode", None):
            found = error.pgcode, str(error)
        error = error.__cause__ or error.__context__
    return found


def table_names():
    with connection.cursor() as cursor:
        cursor.execute("SELECT tablename FROM pg_tables WHERE schemaname = 'public'")
        return {name for name, in cursor.fetchall()}


class Result(unittest.TextTestResult):
    """A failed test of migrations leaves its transaction and its tables behind, which would fail the next ones."""

    tables, has_failed = None, False

    def startTest(self, test):
        commits = isinstance(test, TransactionTestCase) and not isinstance(test, TestCase) and test.databases
        self.tables, self.has_failed = table_names() if commits else None, False
        super().startTest(test)

    def stopTest(self, test):
        super().stopTest(test)
        if self.has_failed and self.tables is not None:
            connection.in_atomic_block = connection.needs_rollback = False
            connection.close()
            connection.connect()
            for name in table_names() - self.tables:
                connection.cursor().execute(f"DROP TABLE {connection.ops.quote_name(name)} CASCADE")

    def note(self, test, error=None):
        if self.has_failed and isinstance(test, unittest.TestCase):
            return
        self.has_failed = error is not None
        name = test.id() if isinstance(test, unittest.TestCase) else test.description.split("(")[1].rstrip(")")
        with open(os.environ["OUTCOMES"], "a", encoding="utf-8") as f:
            print(json.dumps([name, error and cause_of(error[1])]), file=f)

    def addSuccess(self, test):
        super().addSuccess(test)
        self.note(test)

    def addError(self, test, err):
        super().addError(test, err)
        self.note(test, err)

    def addFailure(self, test, err):
        super().addFailure(test, err)
        self.note(test, err)

    def addSubTest(self, test, subtest, err):
        super().addSubTest(test, subtest, err)
        if err:
            self.note(test, err)


class Runner(DiscoverRunner):
    def get_resultclass(self):
        return Result

    def setup_databases(self, **options):
        connection.creation._create_test_db = lambda *_, **__: NAME  # the store has no CREATE DATABASE
        settings.MIGRATION_MODULES["db_functions"] = None  # it would install pgcrypto
        return super().setup_databases(**options)
